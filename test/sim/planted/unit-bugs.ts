/** One planted bug for each rule about units and authority. */
import { vi } from 'vitest'
import { FormationTracker } from '../../../src/membership/founding/formation-facts.js'
import { Authority } from '../../../src/services/authority/authority.js'
import { LeaseGrants } from '../../../src/services/authority/protocol/lease-grants.js'
import { AuthorityMachine } from '../../../src/services/authority/protocol/machine.js'
import type { AuthorityInput } from '../../../src/services/authority/protocol/machine-io.js'
import type { Holding } from '../../../src/services/snapshots/model/backend.js'
import { HolderIndex } from '../../../src/services/snapshots/replication/holder-index.js'
import { UnitService } from '../../../src/services/units/unit-service.js'
import { type Bug, fault } from './bug.js'

const settings = { shards: 1 }
const FAILOVER = { settings, faults: [fault('crash', [1], 0, 20_000)] }
const { handle } = AuthorityMachine.prototype
const { offer } = UnitService.prototype
const { firstStart } = FormationTracker.prototype

type Start = Parameters<typeof offer>[1]['start']

function mapAuthorityInputs(map: (input: AuthorityInput, nowMs: number) => readonly AuthorityInput[]): void {
  vi.spyOn(AuthorityMachine.prototype, 'handle').mockImplementation(function (
    this: AuthorityMachine,
    inputs,
    nowMs,
  ) {
    return handle.call(
      this,
      inputs.flatMap((input) => map(input, nowMs)),
      nowMs,
    )
  })
}

function wrapStart(wrap: (start: Start) => Start): void {
  vi.spyOn(UnitService.prototype, 'offer').mockImplementation(function (this: UnitService, declared, unit) {
    return offer.call(this, declared, { ...unit, start: wrap(unit.start) })
  })
}

export const UNIT_BUGS: readonly Bug[] = [
  {
    rule: 'oneOwner',
    title: 'a holder takes its lease for ten times as long as it is',
    plant: () =>
      mapAuthorityInputs((input) => {
        if (input.type !== 'message' || input.message.type !== 'grant') return [input]
        return [{ ...input, message: { ...input.message, leaseMs: 10 * input.message.leaseMs } }]
      }),
    plan: { settings, faults: [fault('pause', [2], 25_000)] },
  },
  {
    rule: 'fencesRise',
    title: 'every owner gets the same fencing token',
    plant: () =>
      wrapStart(
        (start) =>
          (context, ...rest) =>
            start({ ...context, fence: 1 }, ...rest),
      ),
    plan: FAILOVER,
  },
  {
    rule: 'keptStateGoesOn',
    title: 'a new owner starts without the snapshot',
    plant: () =>
      wrapStart(
        (start) =>
          (context, _, ...rest) =>
            start(context, undefined, ...rest),
      ),
    plan: FAILOVER,
  },
  {
    rule: 'everyUnitHasAnOwner',
    title: 'the authority protocol never starts',
    plant: () => vi.spyOn(Authority.prototype, 'start').mockReturnValue(),
    plan: { settings, faultsMs: 5000 },
  },
  {
    rule: 'recordsFormOneChain',
    title: 'voters reply before they have synced',
    plant: () =>
      vi.spyOn(AuthorityMachine.prototype, 'handle').mockImplementation(function (
        this: AuthorityMachine,
        inputs,
        nowMs,
      ) {
        const effects = handle.call(this, inputs, nowMs)
        if (!effects.some(({ type }) => type === 'store')) return effects
        return [...effects, ...handle.call(this, [{ type: 'stored', isWritten: true }], nowMs)]
      }),
    plan: { settings: { ...settings, latencyMaxMs: 0.1 }, faultsMs: 5000 },
  },
  {
    rule: 'historiesHaveReasons',
    title: 'a first start passes over silent seeds',
    plant: () =>
      vi.spyOn(FormationTracker.prototype, 'firstStart').mockImplementation(function (
        this: FormationTracker,
        nowMs,
      ) {
        return { ...firstStart.call(this, nowMs), isAllowed: true }
      }),
    plan: { settings: { ...settings, foundAloneAfterMs: 20_000 }, faults: [fault('cut', [1], 35_000, 0)] },
  },
  {
    rule: 'oneHistory',
    title: 'a restarted voter does not load its record',
    plant: () => vi.spyOn(Authority.prototype, 'load').mockResolvedValue(),
    plan: { settings, faults: [fault('crash', [1, 2, 3], 1000)], faultsMs: 20_000 },
  },
  {
    rule: 'workResumes',
    title: 'the coordinator waits for the lease of a dead holder for ever',
    plant: () => vi.spyOn(LeaseGrants.prototype, 'expiresAtMs').mockReturnValue(Number.POSITIVE_INFINITY),
    plan: FAILOVER,
  },
  {
    rule: 'workResumes',
    title: 'a new owner waits for the holders of the history that has lost',
    plant: () =>
      vi.spyOn(HolderIndex.prototype, 'awaited').mockImplementation(function (this: HolderIndex, unit, own) {
        return (own.find(Boolean) as Holding | undefined) ?? this.of(unit)
      }),
    plan: {
      seed: 3,
      nodes: 4,
      settings: { strategy: 'keepReferee', seeds: 4, minMembers: 4, dataDir: 'lost', shards: 6 },
      faults: [fault('join', [5], 0, 775), fault('join', [6], 0, 6179), fault('cut', [1], 28_315, 6889)],
      faultsMs: 35_205,
    },
  },
  {
    rule: 'leasesAreRenewed',
    title: 'grants are lost for 35 s on a healthy network',
    plant: () =>
      mapAuthorityInputs((input, nowMs) => {
        const isGrant = input.type === 'message' && input.message.type === 'grant'
        return isGrant && nowMs > 10_000 && nowMs < 45_000 ? [] : [input]
      }),
    plan: { settings, faultsMs: 50_000 },
  },
]
