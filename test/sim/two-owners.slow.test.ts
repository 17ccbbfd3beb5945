/** The time with two owners is measured across clusters and histories, and each exemption is narrow. */
import { expect, it, vi } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { type Owner, OwnerExemptions } from '../../src/lab/sim/rules/owner-exemptions.js'
import { Run, runPlan } from '../../src/lab/sim/run-plan.js'
import { SimProcesses } from '../../src/lab/sim/services/processes.js'

const run = (settings: object, ...faults: readonly object[]) =>
  runPlan(
    readPlan(
      JSON.stringify({
        seed: 1,
        nodes: 3,
        settings: { seeds: 1, shards: 1, ...settings },
        faults,
        faultsMs: 45_000,
      }),
    ),
  )

const CUT = { kind: 'cut', atMs: 5000, forMs: 40_000, nodes: [1] }
const RESTART = { kind: 'restart', atMs: 20_000, forMs: 3100, nodes: [1] }

it.each([
  ['noDataDir', { dataDir: 'none' }, [CUT]],
  ['lostDataDir', { dataDir: 'lost' }, [CUT]],
  ['lostDataDir', {}, [CUT, { kind: 'diskLoss', atMs: 6000, forMs: 1000, nodes: [1] }]],
])('a partition gives a unit two owners under the exemption %s', async (exemption, settings, faults) => {
  const { violation, twoOwners, twoOwnersMs, twoClustersMs } = await run(settings, ...faults)
  expect([violation, [...twoOwners]]).toEqual([undefined, [[exemption, twoOwnersMs]]])
  expect(twoOwnersMs).toBeGreaterThan(5000)
  expect(twoOwnersMs).toBeLessThanOrEqual(twoClustersMs + 1000)
})

it.each([
  ['disks', { foundAloneAfterMs: 10_000 }],
  ['unsafeAutoDown', { strategy: 'unsafeAutoDown' }],
  ['an arbiter', { dataDir: 'none', arbiter: true }],
])('with %s, a second cluster gets no unit or lock', async (_, settings) => {
  const { violation, twoOwnersMs, twoClustersMs } = await run({ ...settings, locks: true }, CUT)
  expect([violation, twoOwnersMs, twoClustersMs > 0]).toEqual([undefined, 0, true])
})

it('a lease exemption follows from the reason of the later history and from the configuration', () => {
  const exemptionOf = (reason: string, settings: object, [a, b] = ['old', 'new']) => {
    const plan = readPlan(JSON.stringify({ seed: 1, nodes: 3, settings, faultsMs: 1 }))
    const exemptions = new OwnerExemptions({ plan, sim: { nodes: [] } } as never)
    exemptions.committed({ history: { id: 'old', reason: 'firstStart' } } as never)
    exemptions.committed({ history: { id: 'new', reason } } as never)
    return exemptions.of({ history: a } as Owner, { history: b } as Owner)
  }
  expect([
    exemptionOf('override', {}),
    exemptionOf('firstStart', {}),
    exemptionOf('lostVoters', { dataDir: 'none' }),
    exemptionOf('firstStart', { dataDir: 'none', arbiter: true }),
    exemptionOf('override', {}, ['new', 'new']),
  ]).toEqual(['override', 'unstoredHistory', 'noDataDir', undefined, undefined])
})

it('remembers which unit each node has shared, for the exception of G4', async () => {
  const settings = { seeds: 1, shards: 1, dataDir: 'none' }
  const one = new Run(
    readPlan(JSON.stringify({ seed: 1, nodes: 3, settings, faults: [CUT], faultsMs: 45_000 })),
  )
  await one.go()
  const sharedMs = one.sim.nodes.flatMap((node) => one.units?.twoOwners.lastSharedMs('singleton', node) ?? [])
  expect(sharedMs.map((ms) => ms > 44_000)).toEqual([true, true])
})

it('counts the holders of a lock too', async () => {
  using _ = vi.spyOn(SimProcesses.prototype, 'offersOf').mockReturnValue([])
  const { twoOwners } = await run({ dataDir: 'none', locks: true }, CUT)
  expect(twoOwners.get('noDataDir')).toBeGreaterThan(0)
})

it('a sole seed that restarts without a partition gives no unit or lock two owners', async () => {
  const { violation, twoOwnersMs } = await run(
    { strategy: 'manual', dataDir: 'none', loopback: true, locks: true },
    RESTART,
  )
  expect([violation, twoOwnersMs]).toEqual([undefined, 0])
})
