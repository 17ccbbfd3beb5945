/** A cluster client against real nodes on loopback. */
import { inspect } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import { formatAddress } from '../../../src/base/address.js'
import { pack } from '../../../src/messaging/broadcast/protocol.js'
import {
  type Cluster,
  type ConnectOptions,
  connectCluster,
  createTransport,
  type JoinOptions,
  joinCluster,
  manual,
  message,
  text,
} from '../../../src/node/index.js'
import { memoryNetwork } from '../../../src/node/subpaths/testing.js'
import { reserveAddress } from '../../support/ports.js'
import { Authority } from '../../transport/tls-certificates.js'

const SOON = { timeout: 60_000, interval: 20 }
const secret = 'sixteen bytes or more'
const at = (node: Cluster) => formatAddress(node.self.address)

async function start(nodeId: string, seed?: Cluster, options: Partial<JoinOptions> = {}) {
  const node = await joinCluster({
    name: 'shop',
    nodeId,
    listen: '127.0.0.1:0',
    roles: ['orders'],
    downing: manual(),
    setup: (node) => void node.handle('who', () => nodeId),
    ...(seed && { seeds: [at(seed)] }),
    ...options,
  })
  onTestFinished(() => node.close())
  return node
}

async function connect(contacts: readonly string[], options: Partial<ConnectOptions> = {}) {
  const client = await connectCluster({ name: 'shop', contacts, timeoutMs: 60_000, ...options })
  onTestFinished(() => client.close())
  return client
}

const areUp = (count: number) => (members: readonly { status: string }[]) =>
  members.length === count && members.every(({ status }) => status === 'up')

it('receives the member list on a system lane, apart from its requests', async () => {
  const a = await start('a')
  const client = await connect([at(a)])
  const kinds = () =>
    client.peers().flatMap(({ lanes = [] }) => lanes.map(({ isSystem }) => isSystem === true))
  expect(kinds()).toEqual([true])
  await client.request('a', 'who', '')
  expect(kinds()).toEqual([false, true])
})

it('routes typed requests and streams over members without a role', async () => {
  const node = await start('a', undefined, { roles: [] })
  const words = message<string, string>('words')
  const answer = message<void, number>('answer')
  node.handle(answer, () => 42)
  node.handleStream(words, async function* (lines) {
    for await (const line of lines) yield* line.split(' ')
  })
  const client = await connect([at(node)])
  await client.until(areUp(1))
  expect([await client.router().request(answer), await client.request('a', answer)]).toEqual([42, 42])
  const heard: string[] = []
  for await (const word of client.router().stream(words, ['one two'])) heard.push(word)
  for await (const word of client.stream('a', words, ['three'])) heard.push(word)
  expect(heard).toEqual(['one', 'two', 'three'])
})

it('sends requests by role, by name and to all members without affecting membership', async () => {
  const a = await start('a', undefined, { zone: 'one' })
  const b = await start('b', a, { zone: 'two' })
  const c = await start('c', a, { roles: [] })
  await Promise.all(
    [a, b, c].map((node) => node.until(({ members, converged }) => converged && areUp(3)(members))),
  )
  const before = a.state
  const client = await connect([`localhost:${a.self.address.port}`], { zone: 'two', listen: '127.0.0.1:0' })
  expect(client.members).toEqual(a.state.members)
  const router = client.router('orders', { strategy: 'roundRobin', preferZone: false })
  const who = async (asked: Promise<Uint8Array>) => text(await asked)
  expect([await who(router.request('who', '')), await who(router.request('who', ''))].sort()).toEqual([
    'a',
    'b',
  ])
  const near = client.router('orders', { strategy: 'roundRobin', preferZone: true })
  expect([await who(near.request('who', '')), await who(near.request('who', ''))]).toEqual(['b', 'b'])
  const [outside, inside] = [client, c].map((one) => one.router('orders', { strategy: 'rendezvous' }))
  for (const key of 'abcdef')
    expect(await who(outside!.request('who', '', { key }))).toBe(
      await who(inside!.request('who', '', { key })),
    )
  expect(await who(client.request('c', 'who', ''))).toBe('c')
  await expect(client.request('d', 'who', '')).rejects.toMatchObject({ code: 'ERR_SKEIN_NOT_MEMBER' })
  const { answers } = await client.requestAll('who', '', { directMax: 0 }).collect()
  expect(answers.map(({ value }) => text(value)).sort()).toEqual(['a', 'b', 'c'])
  expect(client.counters()).toMatchObject({ beatsIn: 0, beatsOut: 0 })

  const waiting = client.until(() => false).catch((error) => error.code)
  await client.close()
  expect(await waiting).toBe('ERR_SKEIN_CLOSED')
  await expect(router.request('who', '')).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
  expect(a.state.members).toEqual(before.members)
})

it('survives the replacement of all members, and finds a restarted cluster', async () => {
  const a = await start('a', undefined, { listen: await reserveAddress() })
  const address = at(a)
  const client = await connect([address])
  const contacts: (string | undefined)[] = []
  client.on('contactChanged', ({ contact }) => contacts.push(contact?.nodeId))
  const router = client.router('orders')
  const b = await start('b', a)
  await client.until(areUp(2))
  let isLeaving = true
  const left = a.leave().finally(() => {
    isLeaving = false
  })
  while (isLeaving) await router.request('who', '')
  await left
  await client.until(areUp(1))
  expect(client.contact?.nodeId).toBe('b')

  await b.close()
  await expect.poll(() => client.contact, SOON).toBeUndefined()
  await expect(router.request('who', '')).rejects.toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE' })
  await start('c', undefined, { listen: address })
  await client.until(([member]) => member?.nodeId === 'c')
  expect(text(await router.request('who', ''))).toBe('c')
  expect(contacts.slice(-3)).toEqual(['b', undefined, 'c'])
})

it('switches away from a partitioned contact', async () => {
  const { transport, cut } = memoryNetwork()
  const heartbeat = { intervalMs: 100, acceptablePauseMs: 500 }
  const on = (host: number) => ({ transport, heartbeat, listen: `10.0.0.${host}:1` })
  const a = await start('a', undefined, on(1))
  const others = [await start('b', a, on(2)), await start('c', a, on(3))]
  const client = await connect([at(a)], { transport, listen: '10.0.0.9:1' })
  await client.until(areUp(3))
  for (const { self } of others) cut(a.self.address, self.address)
  const lost = () =>
    client.members.filter(({ reachability }) => reachability === 'unreachable').map(({ nodeId }) => nodeId)
  await expect.poll(lost, SOON).toEqual(['a'])
  const { silent } = await client.requestAll('who', '').collect()
  expect(silent).toMatchObject([{ member: { nodeId: 'a' }, reason: 'unreachable' }])
})

describe('client authentication', () => {
  const refusal = (words: string) => ({
    code: 'ERR_SKEIN_UNREACHABLE',
    retryable: false,
    message: expect.stringContaining(words),
  })

  it('requires the cluster name and the secret', async () => {
    const a = await start('a', undefined, { secret })
    await expect(connect([at(a)])).rejects.toMatchObject(refusal('set `secret`'))
    await expect(connect([at(a)], { secret: `not ${secret}` })).rejects.toMatchObject(
      refusal('its secret differs'),
    )
    await expect(connect([at(a)], { secret, name: 'shoq' })).rejects.toMatchObject(refusal('cluster'))
    const client = await connect([at(a)], { secret })
    expect(inspect(client, { depth: 9 }) + JSON.stringify(client)).not.toContain(secret)
  })

  it('accepts a trusted certificate for any host', async () => {
    const [ours, theirs] = [new Authority('ours'), new Authority('theirs')]
    const a = await start('a', undefined, { tls: ours.issue({ hosts: ['127.0.0.1'] }) })
    const client = await connect([at(a)], { tls: ours.issue({ hosts: ['127.0.0.9'] }) })
    expect(text(await client.router('orders').request('who', ''))).toBe('a')
    const tls = { ...theirs.issue({ hosts: ['127.0.0.1'] }), ca: ours.pem }
    await expect(connect([at(a)], { tls })).rejects.toMatchObject(refusal('not signed by an authority'))
  })

  it('does not let a client impersonate a member, relay a request or claim a lock', async () => {
    const a = await start('a')
    let handled = 0
    a.handle('count', () => void handled++)
    await a.lock('first')
    const client = await connect([at(a)])
    const terms = { topic: 'count', timeoutMs: 1000, floor: 0 }
    await client.request(
      'a',
      'skein:ask',
      pack({ kind: 'question', asker: a.self.uid, number: 1, headers: '{}', ...terms }),
    )
    const pass = pack({ kind: 'pass', id: 1, to: [[a.self.uid, 1, 0]], headers: ['{}'], ...terms })
    const refused = { code: 'ERR_SKEIN_NO_HANDLER' }
    await expect(client.request('a', 'skein:ask', pass)).rejects.toMatchObject(refused)
    await expect(client.request('a', 'skein:lock-coordinator', '{}')).rejects.toMatchObject(refused)
    expect(handled).toBe(0)
  })
})

it('says why it could not connect', async () => {
  const other = await createTransport({ name: 'shop', listen: '127.0.0.1:0' })
  const contacts = [formatAddress(other.address)]
  const controller = new AbortController()
  const aborted = connect(contacts, { signal: controller.signal })
  await expect.poll(() => other.counters()['requestsFailedIn'], SOON).toBeGreaterThan(0)
  controller.abort()
  await expect(aborted).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
  await other.close()
  const late = {
    code: 'ERR_SKEIN_UNREACHABLE',
    retryable: true,
    message: expect.stringContaining(contacts[0]!),
  }
  await expect(connect(contacts, { timeoutMs: 200 })).rejects.toMatchObject(late)
  await expect(connect([])).rejects.toMatchObject({ path: 'contacts' })
  await expect(connect(contacts, { seeds: [] } as never)).rejects.toMatchObject({ path: 'seeds' })
})
