/** Checks that every fault has an effect. Otherwise a search would test less than it claims. */
import { expect, it } from 'vitest'
import { FAULT_KINDS, type Fault } from '../../src/lab/sim/plan/plan.js'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { Run } from '../../src/lab/sim/run-plan.js'
import type { SimNode } from '../../src/lab/sim/sim-node.js'

async function nodesAfter(faultsMs: number, ...faults: readonly object[]) {
  const run = new Run(readPlan(JSON.stringify({ seed: 1, nodes: 3, faults, faultsMs })))
  await run.go()
  return run.sim.nodes
}

/** A restart follows the fault, to cause traffic and to read the date. */
async function eventsUnder(...faults: readonly object[]) {
  const restart: Partial<Fault> = { kind: 'crash', atMs: 9000, forMs: 500, nodes: [2] }
  return (await nodesAfter(12_000, ...faults, restart)).flatMap(({ events }) => events)
}

const NEED_UNITS = [
  'crashBeforeSync',
  'diskFull',
  'diskHang',
  'arbiterRefuses',
  'arbiterSilent',
  'storeRefuses',
  'storeSilent',
]

it.each(Object.keys(FAULT_KINDS).filter((kind) => !NEED_UNITS.includes(kind)))(
  '%s changes a run, even without `others`',
  async (kind) => {
    const fault = { kind, atMs: 2000, forMs: 8000, nodes: [kind === 'join' ? 4 : 2] }
    const plain = await eventsUnder()
    expect(await eventsUnder()).toEqual(plain)
    expect(await eventsUnder(fault)).not.toEqual(plain)
  },
)

it('a flap keeps its phase while other faults begin and end', async () => {
  const others = [4000, 6000, 8000, 10_000, 12_000].map((atMs) => ({
    kind: 'slow',
    atMs,
    forMs: 10,
    nodes: [1],
    others: [2],
  }))
  const nodes = await nodesAfter(20_000, { kind: 'flap', atMs: 2000, forMs: 18_000, nodes: [3] }, ...others)
  expect(nodes.map(({ ended }) => ended)).toEqual([undefined, undefined, undefined])
})

it('a clog without forMs lasts until all faults heal', async () => {
  const nodes = await nodesAfter(20_000, { kind: 'clog', atMs: 2000, nodes: [3] })
  expect(nodes[2]?.ended).toBe('downed')
})

it('a node that is killed just before it rejoins stays down for forMs', async () => {
  const nodes = await nodesAfter(
    20_000,
    { kind: 'down', atMs: 2000, nodes: [3] },
    { kind: 'crash', atMs: 3000, forMs: 15_000, nodes: [3] },
  )
  expect(nodes).toHaveLength(4)
  expect(nodes[3]?.events[0]?.atMs).toBeGreaterThanOrEqual(18_000)
})

it.each([
  ['crash', true],
  ['crashBeforeSync', true],
  ['deploy', true],
  ['diskLoss', false],
  ['replace', false],
])('%s restarts a node with units (same disk: %s)', async (kind, isSame) => {
  const faults = [{ kind, atMs: 3000, forMs: 500, nodes: [3] }]
  const run = new Run(
    readPlan(JSON.stringify({ seed: 1, nodes: 3, settings: { shards: 3 }, faults, faultsMs: 12_000 })),
  )
  await run.go()
  const disks = run.injector.fleet.livesOf([3]).map(({ uid }) => run.processes?.byUid.get(uid)?.disk)
  expect([disks.length, disks[0] === disks[1]]).toEqual([2, isSame])
})

it.each(['diskFull', 'diskHang'])('%s keeps snapshots off one disk until it ends', async (kind) => {
  const faults = [{ kind, atMs: 5000, forMs: 10_000, nodes: [3] }]
  const run = new Run(
    readPlan(JSON.stringify({ seed: 1, nodes: 3, settings: { shards: 3 }, faults, faultsMs: 16_000 })),
  )
  const contents = (number: number) => {
    const [{ uid }] = run.injector.fleet.newest([number]) as [SimNode]
    return JSON.stringify([...run.processes!.byUid.get(uid)!.disk.snapshots])
  }
  const samples: string[][] = []
  const sample = () => void samples.push([contents(2), contents(3)])
  for (const atMs of [5100, 14_900]) run.sim.clock.schedule(atMs, sample)
  await run.go()
  sample()
  const versions = (index: number) => new Set(samples.map((one) => one[index])).size
  expect([versions(0), samples[0]?.[1] === samples[1]?.[1], versions(1)]).toEqual([3, true, 2])
})

it('a deploy restarts one node at a time, and moves only those that are no seeds', async () => {
  const faults = [{ kind: 'deployElsewhere', atMs: 5000, forMs: 1000, nodes: [1, 4] }]
  const run = new Run(readPlan(JSON.stringify({ seed: 1, nodes: 4, faults, faultsMs: 15_000 })))
  await run.go()
  const lives = run.injector.fleet.livesOf([1, 4])
  expect(lives.map(({ ended, address }) => `${ended} ${address.port}`)).toEqual([
    'left 7000',
    'undefined 7000',
    'left 7003',
    expect.stringMatching(/^undefined 800\d$/),
  ])
  const leftMs = lives[2]!.events.findLast(({ event }) => event.type === 'memberLeft')!.atMs
  expect(leftMs).toBeGreaterThan(lives[1]!.events.find(({ event }) => event.type === 'memberUp')!.atMs)
})
