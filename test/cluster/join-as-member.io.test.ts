/** Tests how options reach the transport and the state machine. */
import { getEventListeners } from 'node:events'
import { expect, it, onTestFinished, vi } from 'vitest'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { startMember } from '../../src/cluster/join-as-member.js'
import type { NodeParts } from '../../src/cluster/lifecycle/supervisor.js'
import { MemberNode } from '../../src/cluster/member-node.js'
import type { Membership } from '../../src/cluster/membership.js'
import { downingStrategy } from '../../src/cluster/options/check-downing.js'
import { describeOptions } from '../../src/cluster/options/describe.js'
import type { MemberOptions } from '../../src/cluster/options/member-options.js'
import { resolveOptions } from '../../src/cluster/options/resolve.js'
import { configurationOf } from '../../src/cluster/options/shared-config.js'
import { keepMajority } from '../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../src/membership/downing/strategies/manual.js'
import { MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import type { TransportOptions } from '../../src/transport/transport.js'
import { DetectionWorld } from './detection/world.js'

const BASE = { name: 'c', listen: '10.0.0.1:7355' }

class Unstarted extends MemberNode {
  override async join(): Promise<void> {}
}

async function partsOf(given: Partial<MemberOptions>) {
  const network = new MemoryNetwork({ clock: new VirtualClock() })
  const transport = vi.fn(({ tls: _, ...options }: TransportOptions) => network.createTransport(options))
  let parts: NodeParts | undefined
  await startMember(
    (...made) => {
      parts = made[2]
      return new Unstarted(...made)
    },
    {},
    { ...BASE, transport, ...given },
  )
  return { parts: parts!, transport }
}

function worldOf(): DetectionWorld {
  const world = new DetectionWorld()
  onTestFinished(() => world.end())
  return world
}

it.each([
  [0, 0, 9],
  [0, 9, 0],
  [5, 9, 5],
])('a node that listens on port %i and advertises %i rejoins on %i', async (listen, advertise, port) => {
  const { parts, transport } = await partsOf({
    listen: `0.0.0.0:${listen}`,
    advertise: `outside:${advertise}`,
  })
  const address = { host: 'outside', port: 9 }
  const tls = { cert: 'c', key: 'k', ca: 'a' }
  const { uid } = parts.again!({ address, tls })
  const { identity } = transport.mock.calls[0]![0]
  expect(transport.mock.lastCall).toMatchObject([
    { listen: { host: '0.0.0.0', port }, advertise: address, tls, identity: { ...identity, uid } },
  ])
})

it('a promised appVersion is published, and leaves no listener on the signal', async () => {
  const world = worldOf()
  const { signal } = new AbortController()
  const [node] = await world.form(1, { appVersion: Promise.resolve('2'), signal })
  expect([node?.self.appVersion, getEventListeners(signal, 'abort')]).toEqual(['2', []])
})

it('a node that was paused suspends its handlers until it is confirmed', async () => {
  const world = worldOf()
  const [a, b] = (await world.form(2, { fenceAfterMs: 1000 })) as [Membership, Membership]
  const steps: string[] = []
  const send = () => a.send(b.self, 'note', new Uint8Array(0))
  b.handle('note', () => void steps.push(b.state.fenced ? 'too early' : 'note'))
  b.on('selfFenced', () => {
    steps.push('fenced')
    send()
  })
  send()
  await world.run(1000)
  world.network.setLatency('any', 'any', { minMs: 300, maxMs: 300 })
  world.network.pause(b.self.address)
  await world.run(1500)
  world.network.resume(b.self.address)
  await world.run(5000)
  expect(steps).toEqual(['note', 'fenced', 'note'])
})

it('clusters with onOtherCluster: tell do not merge', async () => {
  const world = worldOf()
  const seeds = ['10.0.0.1:7355', '10.0.0.2:7355'] as const
  const options = {
    downing: manual(),
    onOtherCluster: 'tell',
    foundAloneAfterMs: 1000,
    seedNodeTimeoutMs: 200,
  } as const
  void world.join({ ...options, listen: seeds[0], seeds })
  await world.run(5000)
  void world.join({ ...options, listen: seeds[1] })
  await world.run(30_000)
  expect(world.nodes.map(({ state }) => state.members.length)).toEqual([1, 1])
  expect(world.nodes[0]?.counters()['events.otherCluster']).toBeGreaterThan(0)
})

it('describeOptions hides secrets', () => {
  const secret = 'sixteen bytes or more'
  const described = describeOptions({
    ...BASE,
    nodeId: 'n1',
    advertise: 'a:1',
    secret,
    nodeSecret: secret,
    detection: {},
    messaging: { handlers: { note: () => {} } },
    transport: vi.fn<() => never>(),
  })
  const paths = [
    'secret',
    'nodeSecret',
    'tls',
    'transport',
    'messaging.handlers',
    'detection.detectWithinMs',
    'advertise',
    'listen',
  ]
  expect(paths.map((path) => described[path]?.value)).toEqual([
    '1 (not shown)',
    '(not shown)',
    false,
    'custom',
    ['note'],
    5000,
    'a:1',
    BASE.listen,
  ])
  expect(() => describeOptions({ ...BASE, nodeSecret: secret })).toThrow('an explicit ID')
})

it('the shared configuration is sorted, includes the strategy settings, and has a byte limit', () => {
  const resolve = (given: Partial<MemberOptions>) => resolveOptions({ ...BASE, ...given }, () => true).options
  const lines = configurationOf(resolve({ downing: keepMajority({ role: 'r' }), compatibility: { a: '1' } }))
  expect(lines).toEqual(lines.toSorted())
  expect(lines).toEqual(expect.arrayContaining(['downing=keepMajority', 'downing.role=r']))
  expect(resolve({ metadata: { b: '', a: '' }, joinTimeoutMs: 100 })).toMatchObject({
    metadata: [
      ['a', ''],
      ['b', ''],
    ],
    fenceAfterMs: 5000,
  })
  const wide = 'é'.repeat(120)
  expect(() => resolve({ compatibility: { k: wide } })).toThrow('compatibility')
  expect(() => resolve({ metadata: { a: wide, b: wide, c: wide, d: wide, e: wide } })).toThrow('metadata')
})

it.each([
  { decide: 1 },
  { name: 1 },
  { stableAfterMs: 1000.5 },
  { settings: null },
  { settings: [] },
  { settings: { a: 1, b: Number.NaN } },
  { name: 'keepOldest', downIfAlone: 1 },
  { name: 'unsafeAutoDown' },
])('a strategy with %j is rejected', (change) => {
  expect(() => downingStrategy({ ...manual(), ...change }, 'downing')).toThrow('option downing')
})
