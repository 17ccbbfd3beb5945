/** What a node reports without a logger, and how its log summarises repeats. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { EventHub } from '../../src/cluster/events/hub.js'
import { joinAsMember } from '../../src/cluster/join-as-member.js'
import type { MemberOptions } from '../../src/cluster/options/member-options.js'
import { testNetwork } from '../../src/node/test-cluster/test-network.js'
import { ProcessClock } from '../../src/node/test-cluster/test-process.js'
import { TestTime } from '../../src/node/test-cluster/test-time.js'
import { sourcesOn } from '../support/test-cluster.js'
import { recordingLogger } from './support.js'

const seeds = ['10.0.0.1:1']

function world() {
  const time = new TestTime()
  const network = testNetwork({ clock: time })
  const sources = sourcesOn(time)
  const warnings: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text, options) => {
    warnings.push(`${options?.code} ${text}`)
  })
  onTestFinished(() => {
    time.stop()
    spy.mockRestore()
  })
  const start = async (host: number, options: Partial<MemberOptions> = {}) => {
    const all = { name: 'shop', listen: `10.0.0.${host}:1`, seeds, transport: network.transport, ...options }
    joinAsMember(all, { clock: new ProcessClock(time), sources }).catch(() => {})
    await time.race(3000)
  }
  return { time, network, warnings, start }
}

it('warns once while a seed waits for unreachable seeds', async () => {
  const { time, network, warnings, start } = world()
  network.cut({ host: '10.0.0.1', port: 1 }, { host: '10.0.0.2', port: 1 })
  await start(2, { seeds: [...seeds, '10.0.0.2:1'] })
  await time.race(60_000)
  expect(warnings).toEqual([expect.stringMatching(/^SKEIN_FOUNDING_WAITS node 10.0.0.2:1: .*10.0.0.1:1/)])
})

it.each([
  [2, 0],
  [3, 2],
])('two nodes with minMembers %i emit %i warnings', async (minMembers, count) => {
  const { time, warnings, start } = world()
  for (const host of [1, 2]) await start(host, { minMembers })
  await time.race(40_000)
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining('SKEIN_FORMING_WAITS')))
})

function loggingHub() {
  const clock = new VirtualClock()
  const { logger, lines } = recordingLogger()
  const hub = new EventHub({ cluster: 'shop', nodeId: 'a', uid: '1', logger }, clock)
  const visible = () => lines.filter(({ level }) => level !== 'debug').map(({ message }) => message)
  return { clock, hub, lines, visible }
}

it('summarises shard starts, and keeps the details at debug level', () => {
  const { clock, hub, lines, visible } = loggingHub()
  for (let shard = 0; shard < 150; shard++)
    hub.publish({ type: 'unitStarted', unit: `carts#${shard}`, fence: 1 })
  hub.publish({ type: 'unitStarted', unit: 'poller', fence: 2 })
  clock.runFor(2000)
  expect(visible()).toEqual([
    'started carts#0 on this node (fencing token 1)',
    'started poller on this node (fencing token 2)',
    'started 149 more shard(s) of carts on this node',
  ])
  expect([lines.length, hub.counters()['events.unitStarted'], clock.nextEventMs()]).toEqual([
    152,
    151,
    undefined,
  ])
})

it('summarises redials every 30 s, and flushes on close', () => {
  const { clock, hub, visible } = loggingHub()
  for (let attempts = 1; attempts <= 40; attempts++) {
    hub.publish({
      type: 'gated',
      address: { host: 'b', port: 1 },
      reason: 'timeout',
      attempts,
      retryInMs: 1000,
    })
    clock.runFor(1000)
  }
  hub.publish({ type: 'closed', reason: 'left', detail: '' })
  expect(visible()).toEqual([
    expect.stringContaining('cannot connect to b:1'),
    '29 more connection attempt(s) to b:1 failed (timeout)',
    '10 more connection attempt(s) to b:1 failed (timeout)',
    'closed: left',
  ])
  expect(clock.nextEventMs()).toBeUndefined()
})
