/** What 0.9.0 reads in the messages of this release. `stored.io.test.ts` covers its files. */

import { expect, test } from 'vitest'
import { memoryArbiter } from '../../../src/cluster/lease/memory-arbiter.js'
import type { Message } from '../../../src/membership/model/messages.js'
import { dispatch, keepMajority, message, on } from '../../../src/node/index.js'
import { decodeMessage } from '../../../src/wire/messages.js'
import { World, work } from '../../messaging/instances/world.js'
import { testCluster } from '../../support/test-cluster.js'
import { tapNetwork } from './tap.js'

/** A node of 0.9.0 sends requests on these. */
const SYSTEM_TOPICS = [
  ...['lock-holder', 'relay', 'ask', 'view', 'authority', 'ownership', 'access:snapshots'],
  ...['index', 'append', 'reads-changes'].map((name) => `snapshots:${name}`),
].map((name) => `skein:${name}`)

const add = message<number, number>('add')

function decoded<T extends Message['type']>(control: readonly Uint8Array[], type: T) {
  return control.flatMap((bytes) => {
    const result = decodeMessage(bytes)
    const isWanted = result.ok && result.message.type === type
    return isWanted ? [result.message as Extract<Message, { type: T }>] : []
  })
}

/** Three seeds that start together, and a singleton that has saved its state on their disks. */
async function working() {
  const sent = tapNetwork()
  const seeds = ['10.0.0.1:7355', '10.0.0.2:7355', '10.0.0.3:7355']
  const cluster = await testCluster(3, {
    snapshots: 'replicated',
    seeds,
    setup: (node) => {
      node.singleton('job', {
        state: { count: 0 },
        handle: dispatch(on(add, (step, job) => (job.count += step))),
      })
    },
  })
  await cluster.advanceUntil(cluster.nodes[0].unit('job').request(add, 1))
  await cluster.advance(5000)
  return { sent, cluster }
}

test('membership messages', async () => {
  const { sent, cluster } = await working()
  await using _ = cluster
  const joins = decoded(sent.control, 'join')
  expect(new Set(joins.map(({ request }) => request.knowsQuorumSteps))).toEqual(new Set([true]))
  expect(new Set(decoded(sent.control, 'initJoinNack').map(({ named }) => typeof named))).toEqual(
    new Set(['string']),
  )
  const { state } = decoded(sent.control, 'welcome').at(-1)!
  expect(state.lineage).toBeDefined()
  expect(state.members.every(({ knowsQuorumSteps }) => knowsQuorumSteps)).toBe(true)
  const presences = decoded(sent.control, 'gossip').flatMap(({ delta }) => delta.presences)
  const acks = presences.filter(({ reportNumber }) => reportNumber > 0)
  expect(new Set(acks.map(({ view }) => view !== undefined))).toEqual(new Set([true]))
})

test('the card by which two clusters meet', async () => {
  const { sent, cluster } = await working()
  await using _ = cluster
  const [, , last] = cluster.nodes
  await cluster.advanceUntil(last.leave())
  await cluster.restart(last, {
    seeds: [last.self.address],
    dataDir: undefined,
    snapshots: undefined,
    setup: undefined,
  })
  await cluster.advance(60_000)
  const acks = decoded(sent.control, 'initJoinAck')
  expect(acks).toContainEqual(expect.objectContaining({ evidence: expect.anything() }))
  expect(acks).toContainEqual(
    expect.objectContaining({ lineage: expect.anything(), members: expect.any(Array) }),
  )
})

test('lanes, and the messages of the services', async () => {
  const { sent, cluster } = await working()
  await using _ = cluster
  expect(new Set(sent.resumeFlags)).toEqual(new Set([0xf9]))
  const traffic = Buffer.concat(sent.lanes).toString('latin1')
  for (const sign of ['"renews":true', '"tenure":1']) expect(traffic.includes(sign), sign).toBe(true)
})

test('system topics', async () => {
  const { cluster } = await working()
  await using _ = cluster
  const [a, b] = cluster.nodes
  const ask = (topic: string) => cluster.advanceUntil(b!.request(a!.self, topic, '', { timeoutMs: 100 }))
  const codes = new Map<string, unknown>()
  for (const topic of SYSTEM_TOPICS) await ask(topic).catch(({ code }) => codes.set(topic, code))
  expect([...codes].filter(([, code]) => code === 'ERR_SKEIN_NO_HANDLER')).toEqual([])
  const copy = b!.stream(a!.self, 'skein:snapshots:copy')[Symbol.asyncIterator]().next()
  expect(await cluster.advanceUntil(copy.catch(({ code }) => code))).not.toBe('ERR_SKEIN_NO_HANDLER')
  await expect(ask('skein:unknown')).rejects.toMatchObject({ code: 'ERR_SKEIN_NO_HANDLER' })
})

test('a member without a disk is a witness', async () => {
  await using cluster = await testCluster(2, { dataDir: false })
  const [a, b] = cluster.nodes
  const look = b.request(a.self, 'skein:snapshots:witness', JSON.stringify({ type: 'look', unit: 'job' }))
  await expect(cluster.advanceUntil(look)).resolves.toBeInstanceOf(Uint8Array)
})

test('both layers of the record in an arbiter', async () => {
  const arbiter = memoryArbiter()
  await using cluster = await testCluster(2, { arbiter, downing: keepMajority() })
  cluster.nodes[0]!.singleton('job', () => {})
  await cluster.advance(5000)
  expect(JSON.parse((await arbiter.read())!.value)).toMatchObject({ record: {}, full: {} })
})

test('standalone transports', async () => {
  const sent = tapNetwork()
  const world = new World()
  await world.instance('callee')
  const caller = await world.start()
  await world.settle(caller.request('callee:7355', work, {}))
  expect(sent.links.map(({ peer }) => peer.address)).toContainEqual({ host: `caller%${caller.uid}`, port: 9 })
  expect(new Set(sent.links.map(({ protocolVersion }) => protocolVersion))).toEqual(new Set([2]))
})
