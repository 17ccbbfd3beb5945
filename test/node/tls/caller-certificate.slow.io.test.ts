/** `context.certificate` is the certificate of the connection on which a message arrived. */

import { X509Certificate } from 'node:crypto'
import { inspect } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import { systemClock } from '../../../src/base/time/clock.js'
import { startTransport } from '../../../src/node/create-transport.js'
import { dispatch, type MessageContext, message, on, text } from '../../../src/node/index.js'
import { nextUid } from '../../../src/transport/incarnation.js'
import { createNetTransport } from '../../../src/transport/net/net-transport.js'
import { silent } from '../../../src/transport/network-options.js'
import type { TransportFactory } from '../../../src/transport/transport.js'
import { folderForTest } from '../../support/folders.js'
import { waitFor } from '../../support/wait.js'
import { Authority } from '../../transport/tls-certificates.js'
import { CARRIERS, listen, memberWith, patient, transportWith } from './nodes.js'

const authority = new Authority('ours')
const issue = (name: string) => authority.issue({ hosts: [name, '127.0.0.1'] })
const [anna, bert, own] = [issue('anna'), issue('bert'), issue('own')]
const nameOf = ({ certificate }: Pick<MessageContext, 'certificate'>) => certificate?.subject ?? 'none'
const who = message<number, string>('who')

describe.each(CARRIERS)('$transport, unixSockets $unixSockets', (carrier) => {
  it('handlers and interceptors get it for every kind of call, and it is parsed once', async () => {
    const service = await transportWith({ ...carrier, listen, tls: own })
    const seen: MessageContext[] = []
    service.handle('note', (_, context) => void seen.push(context))
    service.handle(who, (_, context) => nameOf(context))
    service.handleStream('stream', async function* (_, context) {
      yield nameOf(context)
    })
    const caller = await transportWith({ ...carrier, tls: anna })
    const callAll = async () => {
      caller.send(service.address, 'note', '')
      caller.send(service.address, 'note', '', { headers: { a: 'b' } })
      await caller.request(service.address, 'note', '', patient)
      await caller.request(service.address, 'note', new Uint8Array(300_000), patient)
      expect(await caller.request(service.address, who, 1)).toBe('CN=anna')
      for await (const chunk of caller.stream(service.address, 'stream')) expect(text(chunk)).toBe('CN=anna')
    }
    await callAll()
    const intercepted: string[] = []
    service.use((call, next) => {
      intercepted.push(nameOf(call))
      return next()
    })
    await callAll()
    expect(intercepted).toEqual(Array(6).fill('CN=anna'))
    expect(seen.map(nameOf)).toEqual(Array(8).fill('CN=anna'))
    expect(new Set(seen.map(({ certificate }) => certificate)).size).toBe(1)
    expect(seen[0]!.certificate!.raw).toEqual(new X509Certificate(anna.cert).raw)
    expect(inspect(seen[0], { depth: null })).not.toContain('CN=anna')
    expect(caller.peers()[0]!.lanes![0]!.over).toBe(carrier.unixSockets ? 'unix' : 'tcp')

    // The service has dialled nothing, and the caller still learns who calls back.
    caller.handle(who, (_, context) => nameOf(context))
    expect(await service.request(seen[0]!.from, who, 1, patient)).toBe('CN=own')
    expect(await service.request(service.address, who, 1, patient)).toBe('none')
  })

  it("a peer that claims another's uid and name shows its own certificate", async () => {
    const service = await transportWith({ ...carrier, listen, tls: own })
    const seen: MessageContext[] = []
    service.handle('note', (_, context) => void seen.push(context))
    const uid = nextUid('transport')
    const environment = { clock: systemClock, defer: process.nextTick, random: Math.random }
    const callerWith = async (tls: typeof anna) => {
      const options = { ...carrier, tls, nodeId: 'anna', logger: silent }
      const caller = await startTransport(options, environment, () => uid)
      onTestFinished(() => caller.close())
      return caller
    }
    const first = await callerWith(anna)
    await first.request(service.address, 'note', '', patient)
    await first.close()
    const other = await callerWith(bert)
    // The service may still expect the first caller's position in the lane, and then refuses a message.
    await waitFor(() => {
      other.send(service.address, 'note', '')
      return seen.length > 1
    })
    expect(seen.slice(0, 2).map((context) => [context.from.uid, nameOf(context)])).toEqual([
      [uid, 'CN=anna'],
      [uid, 'CN=bert'],
    ])
  })
})

it('is undefined without TLS', async () => {
  const service = await transportWith({ listen })
  service.handle(who, (_, context) => nameOf(context))
  expect(await (await transportWith({})).request(service.address, who, 1, patient)).toBe('none')
})

it('units, entities, sessions, topics and requestAll show the calling member', async () => {
  const a = await memberWith({ nodeId: 'a', tls: own, dataDir: folderForTest() })
  const b = await memberWith({ nodeId: 'b', tls: anna, seeds: [a.self.address] })
  const single = a.singleton('single', {
    state: {},
    handle: dispatch(on(who, (_, __, context) => nameOf(context))),
  })
  a.sharded('many', { shards: 1, state: {}, handle: dispatch(on(who, (_, __, context) => nameOf(context))) })
  expect(await (await b.unit('single')).request(who, 1, patient)).toBe('CN=anna')
  expect(await single.request(who, 1, patient)).toBe('none')
  expect(await (await b.shardedProxy('many')).entity('x').request(who, 1, patient)).toBe('CN=anna')

  const seen = new Map<string, string>()
  for (const topic of ['session', 'all'])
    a.handle(topic, (_, context) => void seen.set(topic, nameOf(context)))
  a.topic('published').subscribe((_, context) => seen.set('published', nameOf(context)))
  const session = await b.session('a')
  session.send('session', '')
  for await (const _ of b.requestAll('all', '', patient));
  await waitFor(() => {
    b.topic('published').publish('')
    return seen.size === 3
  })
  expect([...seen.values()]).toEqual(Array(3).fill('CN=anna'))
})

it('is undefined for a call that another member has passed on', async () => {
  const a = await memberWith({ nodeId: 'a', tls: own })
  const seeds = [a.self.address]
  await memberWith({ nodeId: 'between', tls: bert, seeds })
  const withoutLaneToA: TransportFactory = (options) => {
    const transport = createNetTransport(options)
    const openLane = transport.openLane.bind(transport)
    transport.openLane = (uid, lane, ...rest) => {
      if (uid !== a.self.uid || lane !== 'ordinary') openLane(uid, lane, ...rest)
    }
    return transport
  }
  const b = await memberWith({ nodeId: 'b', tls: anna, seeds, transport: withoutLaneToA })
  const seen: string[][] = []
  a.handle('note', (_, context) => void seen.push([context.from.nodeId, nameOf(context)]))
  await b.request('a', 'note', '', patient)
  for await (const _ of b.requestAll('note', '', patient));
  expect(b.counters()['lanesRelayed']).toBeGreaterThan(0)
  expect(seen).toEqual(Array(2).fill(['b', 'none']))
})
