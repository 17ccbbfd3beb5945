/** `setTls` ends the connections that relied on a removed authority or on former revocation lists. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type Address, connectCluster, text } from '../../../src/node/index.js'
import { silent } from '../../../src/transport/network-options.js'
import { waitFor } from '../../support/wait.js'
import { Authority } from '../../transport/tls-certificates.js'
import { CARRIERS, listen, memberWith, patient, transportWith } from './nodes.js'

const hosts = ['127.0.0.1']
const [former, latter] = [new Authority('former'), new Authority('latter')]
const ca = former.pem + latter.pem
const onlyLatter = latter.issue({ hosts })
const valid = { ...onlyLatter, ca }
const outdated = { ...former.issue({ hosts }), ca }
const stolen = { ...latter.issue({ hosts }), ca }
const CHANGES = [
  { change: 'a removed authority', lost: outdated, next: onlyLatter },
  { change: 'a revocation', lost: stolen, next: { ...valid, crl: latter.revoke(stolen) } },
]

/** Calls without a pause, until the returned function is called. That rejects if a call has failed. */
function keepCalling(...calls: (() => Promise<unknown>)[]): () => Promise<unknown> {
  let isOn = true
  const loops = calls.map(async (call) => {
    while (isOn) await call()
    await call()
  })
  const ended = Promise.all(loops)
  ended.catch(() => {})
  return () => {
    isOn = false
    return ended
  }
}

/** A proxy that withholds the answers on its `nth` connection until `release`. */
async function gateTo(to: Address, nth: number) {
  const sockets: Socket[] = []
  let release: (() => void) | undefined
  const server = createServer((front) => {
    const back = connect(to)
    front.on('error', () => back.destroy()).pipe(back)
    back.on('error', () => front.destroy())
    if (sockets.push(front, back) !== 2 * nth) back.pipe(front)
    else
      back.once('readable', () => {
        release = () => back.pipe(front)
      })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return { address, isHolding: () => release !== undefined, release: () => release!() }
}

describe.each(CARRIERS)('$transport, unixSockets $unixSockets', (carrier) => {
  it.each(CHANGES)('after $change, a service serves only the valid caller', async ({ lost, next }) => {
    const service = await transportWith({ ...carrier, listen, tls: valid })
    const handled: string[] = []
    service.handle('note', (bytes) => void handled.push(text(bytes)))
    service.handle('slow', () => nextTurn('done'))
    service.handleStream('echo', (incoming) => incoming)
    const [refused, served] = [
      await transportWith({ ...carrier, tls: lost }),
      await transportWith({ ...carrier, tls: valid }),
    ]
    for (const caller of [refused, served]) await caller.request(service.address, 'note', 'before', patient)
    const large = new Uint8Array(300_000)
    const finish = keepCalling(
      () => served.request(service.address, 'slow', '', patient),
      () => served.request(service.address, 'slow', large, patient),
    )
    let changed = Promise.resolve()
    const chunks = async function* () {
      yield 'a'
      await changed
      yield 'b'
    }
    let echoed = ''
    changed = waitFor(() => echoed === 'a').then(() => service.setTls(next))
    for await (const chunk of served.stream(service.address, 'echo', chunks())) echoed += text(chunk)
    await expect(refused.request(service.address, 'note', 'after', patient)).rejects.toMatchObject({
      code: 'ERR_SKEIN_UNREACHABLE',
    })
    await finish()
    expect([echoed, handled]).toEqual(['ab', ['before', 'before']])
    expect(service.peers().filter(({ linked }) => linked)).toMatchObject([{ uid: served.uid }])
  })

  it.each(CHANGES)('after $change, a caller no longer reaches that service', async ({ lost, next }) => {
    const service = await transportWith({ ...carrier, listen, tls: lost })
    service.handle('ping', () => 'pong')
    const caller = await transportWith({ ...carrier, tls: valid })
    await caller.request(service.address, 'ping', '', patient)
    caller.setTls(next)
    await expect(caller.request(service.address, 'ping', '', patient)).rejects.toThrow(/certificate/)
  })

  it('a handler may withdraw the trust, and a router loses no call', async () => {
    const service = await transportWith({ ...carrier, listen, tls: valid })
    service.handle('rotate', () => service.setTls(onlyLatter))
    service.handle('ping', () => 'pong')
    const caller = await transportWith({ ...carrier, tls: valid })
    const router = caller.router([service.address])
    const finish = keepCalling(() => router.request('ping', '', patient))
    await router.request('rotate', '', patient)
    caller.setTls(onlyLatter)
    await finish()
  })

  it('a renewal, an added authority and the same lists end no connection', async () => {
    const crl = latter.revoke(outdated)
    const service = await transportWith({ ...carrier, listen, tls: { ...onlyLatter, crl } })
    service.handle('ping', () => 'pong')
    const caller = await transportWith({ ...carrier, tls: valid })
    await caller.request(service.address, 'ping', '', patient)
    service.setTls({ ...stolen, crl })
    await caller.request(service.address, 'ping', '', patient)
    expect(service.counters()).toMatchObject({ linksDown: 0, lanesOpened: 1 })
  })

  it.each([
    { what: 'link', nth: 1, end: 'service' },
    { what: 'link', nth: 1, end: 'caller' },
    { what: 'lane', nth: 2, end: 'service' },
    { what: 'lane', nth: 2, end: 'caller' },
  ])(
    'the $end ends the handshake of a $what only for a peer that has lost its trust',
    async ({ nth, end }) => {
      const outcomeWith = async (tls: typeof valid) => {
        const service = await transportWith({ ...carrier, listen, tls: end === 'service' ? valid : tls })
        service.handle('ping', () => 'pong')
        const dial = { connectTimeoutMs: 10_000 }
        const caller = await transportWith({ ...carrier, dial, tls: end === 'caller' ? valid : tls })
        const gate = await gateTo(service.address, nth)
        const outcome = caller.request(gate.address, 'ping', '', patient).then(text, ({ code }) => code)
        await waitFor(gate.isHolding)
        ;(end === 'service' ? service : caller).setTls(onlyLatter)
        gate.release()
        return outcome
      }
      expect([await outcomeWith(valid), await outcomeWith(outdated)]).toEqual([
        'pong',
        'ERR_SKEIN_UNREACHABLE',
      ])
    },
  )

  it('members and a client replace their authority under calls, and nobody is suspected', async () => {
    const a = await memberWith({ ...carrier, nodeId: 'a', tls: outdated })
    const contacts = [a.self.address]
    const b = await memberWith({ ...carrier, nodeId: 'b', tls: outdated, seeds: contacts })
    const clientWith = async () => {
      const client = await connectCluster({
        ...carrier,
        name: 'shop',
        contacts,
        tls: outdated,
        logger: silent,
      })
      onTestFinished(() => client.close())
      return client
    }
    const [client, left] = [await clientWith(), await clientWith()]
    const suspicions: unknown[] = []
    for (const member of [a, b]) {
      member.handle('ping', () => 'pong')
      member.on('unreachable', (event) => suspicions.push(event))
    }
    await left.request('a', 'ping', '', patient)
    const finish = keepCalling(
      () => a.request('b', 'ping', '', patient),
      () => b.request('a', 'ping', '', patient),
      () => client.request('a', 'ping', '', patient),
    )
    for (const tls of [valid, onlyLatter]) for (const node of [a, b, client]) node.setTls(tls)
    await expect(left.request('a', 'ping', '', patient)).rejects.toMatchObject({
      code: 'ERR_SKEIN_UNREACHABLE',
    })
    await finish()
    expect(suspicions).toEqual([])
  })
})

it('a transport refuses a faulty certificate, and warns before its own expires', async () => {
  const warnings: string[] = []
  const logger = { ...silent, warn: (_: object, line: string) => void warnings.push(line) }
  const node = await transportWith({ listen, logger, tls: latter.issue({ hosts, days: 1, fromDays: -20 }) })
  expect(() => node.setTls(latter.issue({ hosts, days: -1 }))).toThrow('has expired')
  expect(() => node.setTls(latter.issue({ hosts: ['other.example'] }))).toThrow('does not name 127.0.0.1')
  expect(() => node.setTls({ ...outdated, ca: latter.pem })).toThrow('is signed by none')
  await waitFor(() => warnings.length > 0)
  expect(warnings).toEqual([expect.stringContaining('expires at')])
})
