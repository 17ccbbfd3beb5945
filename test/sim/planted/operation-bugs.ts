/** One planted bug for each rule about locks, discards, isolation and successive histories. */
import { vi } from 'vitest'
import { SimulatedFleet } from '../../../src/lab/sim/fleet.js'
import { FormationTracker } from '../../../src/membership/founding/formation-facts.js'
import type { Lock } from '../../../src/services/locks/lock.js'
import { Locks } from '../../../src/services/locks/locks.js'
import { FencedStore } from '../../../src/services/snapshots/fenced-store.js'
import { type Bug, fault } from './bug.js'

const settings = { shards: 1, locks: true, discards: true, isolation: true }
const { take } = Locks.prototype
const { claim } = FencedStore.prototype

function mapLocks(map: (lock: Lock) => Partial<Lock>): void {
  vi.spyOn(Locks.prototype, 'take').mockImplementation(async function (this: Locks, ...given) {
    const lock = await take.apply(this, given)
    return lock && Object.assign(lock, map(lock))
  })
}

/** Claims of the matching locks are never reported. */
function loseClaims(prefix: string): void {
  vi.spyOn(Locks.prototype, 'take').mockImplementation(function (this: Locks, name, ...rest) {
    return name.startsWith(prefix) ? new Promise(() => {}) : take.call(this, name, ...rest)
  })
}

export const OPERATION_BUGS: readonly Bug[] = [
  {
    rule: 'oneLockHolder',
    title: 'each node has a lock table of its own',
    plant: () => {
      const tables: Locks[] = []
      vi.spyOn(Locks.prototype, 'take').mockImplementation(async function (this: Locks, name, ...rest) {
        if (!tables.includes(this)) tables.push(this)
        const lock = await take.call(this, `${name} ${tables.indexOf(this)}`, ...rest)
        return lock && Object.assign(lock, { name })
      })
    },
    plan: { nodes: 5, settings, faultsMs: 20_000 },
  },
  {
    rule: 'lockFencesRise',
    title: 'every holder gets the same fencing token',
    plant: () => mapLocks(() => ({ fence: 1 })),
    plan: { settings, faultsMs: 5000 },
  },
  {
    rule: 'discardsHold',
    title: 'an old state outlives all saves and discards',
    plant: () =>
      vi.spyOn(FencedStore.prototype, 'claim').mockImplementation(async function (
        this: FencedStore,
        unit,
        owner,
        fence,
      ) {
        const held = await claim.call(this, unit, owner, fence)
        const snapshot = { unit, owner, fence: 1, version: 1, savedAtMs: 0, bytes: Buffer.from('old') }
        return unit === 'scratch' ? Object.assign(held, { snapshot }) : held
      }),
    plan: { settings, faults: [fault('deploy', [1, 2, 3, 1, 2], 6000)], faultsMs: 45_000 },
  },
  {
    rule: 'faultsStayLocal',
    title: 'a free lock is never granted',
    plant: () => loseClaims('free'),
    plan: { settings, faultsMs: 15_000 },
  },
  {
    rule: 'failoverIsNotPostponed',
    title: 'a contended lock is never granted',
    plant: () => loseClaims('contended'),
    plan: { settings, faultsMs: 35_000 },
  },
  {
    rule: 'noSecondHistory',
    title: 'a first history starts without listening for a running cluster',
    plant: () => {
      const { firstStart } = FormationTracker.prototype
      vi.spyOn(FormationTracker.prototype, 'firstStart').mockImplementation(function (
        this: FormationTracker,
        nowMs,
      ) {
        return { ...firstStart.call(this, nowMs), listensForMs: 0, otherCluster: undefined }
      })
    },
    plan: { nodes: 5, settings: { ...settings, seeds: 2 }, faults: [fault('diskLoss', [1, 2], 25_000)] },
  },
  {
    rule: 'fencesRiseAcrossHistories',
    title: 'a restarted process takes its fencing tokens from an earlier date',
    plant: () => {
      vi.spyOn(SimulatedFleet.prototype, 'dateOf').mockImplementation(
        (node) => 3_600_000 + node.clock.nowMs() - 10 * node.startedMs,
      )
    },
    plan: {
      settings: { ...settings, dataDir: 'none' },
      faults: [fault('crash', [1, 2, 3], 1000)],
      faultsMs: 20_000,
    },
  },
]
