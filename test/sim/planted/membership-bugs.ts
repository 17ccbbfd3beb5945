/** One planted bug for each membership rule. */
import { vi } from 'vitest'
import { Epochs } from '../../../src/membership/convergence/epochs.js'
import { strategyOf } from '../../../src/membership/downing/by-name.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { Machine } from '../../../src/membership/machine.js'
import type { Member } from '../../../src/membership/model/model.js'
import { VotingMembers } from '../../../src/membership/quorum/voting-members.js'
import { type Bug, dropInputs, fault, mapEffects, mapEvents, mapInputs, swapStrategy } from './bug.js'

const CRASH = { faults: [fault('crash', [3])] }
const PARTITION = { faults: [fault('cut', [3], 30_000)] }
const OVERLAPPING = {
  nodes: 7,
  settings: { stableAfterMs: 10_000, explicitDownAll: false, restartAfterMs: 0 },
  faults: [5, 6, 7].map((n, i) => fault('crash', [n], 0, 10_000 + i * 8000)),
}
const { state } = Machine.prototype

export const MEMBERSHIP_BUGS: readonly Bug[] = [
  {
    rule: 'statusOnlyRises',
    title: 'a stale memberJoined follows memberUp',
    plant: () =>
      mapEvents((event) =>
        event.type === 'memberUp'
          ? [event, { type: 'memberJoined', member: { ...event.member, status: 'joining' } }]
          : [event],
      ),
  },
  {
    rule: 'healthyMembersStay',
    title: 'the default down-all deadline ends a side with a quorum',
    plant: () => swapStrategy(keepMajority({ stableAfterMs: 10_000, downAllWhenUnstableMs: 7500 })),
    plan: {
      nodes: 5,
      settings: { stableAfterMs: 10_000, explicitDownAll: false },
      faults: [fault('crash', [4]), fault('crash', [5], 0, 18_500)],
    },
  },
  {
    rule: 'removedStaysOut',
    title: 'a removal is published twice',
    plant: () => mapEvents((event) => (event.type === 'memberRemoved' ? [event, event] : [event])),
    plan: CRASH,
  },
  {
    rule: 'quarantineHolds',
    title: 'a node quarantines itself instead of the removed member',
    plant: () =>
      mapEffects((effect, machine) => [
        effect.type === 'quarantine' ? { ...effect, uid: machine.self().uid } : effect,
      ]),
    plan: CRASH,
  },
  {
    rule: 'oneHolder',
    title: 'all members are listed under the local nodeId',
    plant: () =>
      vi.spyOn(Machine.prototype, 'state').mockImplementation(function (this: Machine) {
        const view = state.call(this)
        return { ...view, members: view.members.map((member) => ({ ...member, nodeId: view.self.nodeId })) }
      }),
  },
  {
    rule: 'eventsTellAll',
    title: 'unreachable is not published',
    plant: () => mapEvents((event) => (event.type === 'unreachable' ? [] : [event])),
    plan: CRASH,
  },
  {
    rule: 'verdictsAreTrue',
    title: 'stalls are ignored',
    plant: () => dropInputs(({ type }) => type === 'stalled'),
    plan: { faults: [fault('block', [3], 25_000)] },
  },
  {
    rule: 'oneSideGoesOn',
    title: 'the minority never downs itself',
    plant: () => swapStrategy(manual()),
    plan: PARTITION,
  },
  {
    rule: 'oneSideSurvives',
    title: 'each side downs the other',
    plant: () => swapStrategy(strategyOf({ name: 'unsafeAutoDown', stableAfterMs: 5000 })),
    plan: PARTITION,
  },
  {
    rule: 'quietBeforeDowning',
    title: 'the strategy decides before stableAfterMs',
    plant: () => swapStrategy(keepMajority({ stableAfterMs: 3000 })),
    plan: { ...CRASH, settings: { stableAfterMs: 10_000 } },
  },
  {
    rule: 'oneCluster',
    title: 'members ignore another cluster',
    plant: () =>
      dropInputs(
        (input, machine, nowMs) =>
          nowMs > 10_000 &&
          input.type === 'message' &&
          !machine.state().members.some(({ uid }) => uid === input.from),
      ),
    plan: { faults: [fault('cut', [3], 50_000)], settings: { foundAloneAfterMs: 20_000 }, faultsMs: 60_000 },
  },
  {
    rule: 'leaderActsOnAgreement',
    title: 'the leader acts on entries that are newer than its epoch',
    plant: () => vi.spyOn(Epochs.prototype, 'covers').mockReturnValue(true),
    plan: {
      faults: [4, 5, 6, 7, 8, 9].map((n) => fault('join', [n], 0, 10_000 + n * 150)),
      settings: { latencyMaxMs: 200 },
      faultsMs: 15_000,
    },
  },
  {
    rule: 'leaderActsOnAgreement',
    title: 'a side without a quorum takes partial steps',
    plant: () => [
      vi.spyOn(VotingMembers.prototype, 'hasQuorum').mockReturnValue(true),
      vi.spyOn(VotingMembers.prototype, 'wouldHaveQuorum').mockReturnValue(true),
    ],
    plan: {
      nodes: 5,
      settings: { stableAfterMs: 20_000, explicitDownAll: false },
      faults: [fault('cut', [1, 2], 10_000), fault('leave', [2], 0, 16_000)],
    },
  },
  {
    rule: 'quietBeforeDowning',
    title: 'the timer of an absentee ends half a second early',
    plant: () => swapStrategy(keepMajority({ stableAfterMs: 9500 })),
    plan: OVERLAPPING,
  },
  {
    rule: 'stepsKeepPace',
    title: 'every step waits for all voters',
    plant: () => vi.spyOn(VotingMembers.prototype, 'hasQuorumSteps', 'get').mockReturnValue(false),
    plan: OVERLAPPING,
  },
  {
    rule: 'forgetsTheKnown',
    title: 'tombstones are pruned before every member has them',
    plant: () => vi.spyOn(Epochs.prototype, 'isKnownToAll').mockReturnValue(true),
    plan: {
      nodes: 5,
      faults: [fault('cut', [4], 38_000), fault('leave', [5], 0, 20_000)],
      settings: { strategy: 'manual', joinTimeoutMs: 10_000, tombstoneKeepMs: 12_000, latencyMaxMs: 50 },
      faultsMs: 50_000,
    },
  },
  {
    rule: 'replacesOnlyTheGone',
    title: 'a running member that an operator downs is treated as replaced',
    plant: () =>
      mapEvents((event) => [event.type === 'memberDowned' ? { ...event, reason: 'replaced' } : event]),
    plan: { faults: [fault('down', [3], 0, 20_000)] },
  },
  {
    rule: 'newcomersComeIn',
    title: 'a formed cluster ignores join requests',
    plant: () =>
      dropInputs(
        (input, _, nowMs) => nowMs >= 10_000 && input.type === 'message' && input.message.type === 'join',
      ),
    plan: { faults: [fault('join', [4])] },
  },
  {
    rule: 'endsHaveCauses',
    title: 'a node leaves after a short pause',
    plant: () =>
      mapInputs((input, machine) => [
        input.type === 'paused' ? { type: 'leave', uid: machine.self().uid } : input,
      ]),
    plan: { faults: [fault('pause', [3], 4000)] },
  },
  {
    rule: 'endsHaveCauses',
    title: 'a suspected member is replaced without a successor',
    plant: () =>
      mapInputs((input, machine) => {
        if (input.type === 'suspicion' && input.suspected && machine.self().nodeId === 'n1')
          machine['context'].state.changeMember(input.uid, { status: 'down', downReason: 'replaced' })
        return [input]
      }),
    plan: { settings: { strategy: 'manual' }, faults: [fault('cut', [3], 10_000)] },
  },
  {
    rule: 'leavingIsNoFault',
    title: 'a member that has left is quarantined at the next join',
    plant: () => {
      let left: Member | undefined
      mapEvents((event) => {
        if (event.type === 'memberRemoved') left = event.member
        if (event.type !== 'memberJoined' || left === undefined) return [event]
        return [event, { type: 'quarantined', node: { ...left, reason: 'removedAfterDown' } }]
      })
    },
    plan: { faults: [fault('leave', [3]), fault('join', [4], 0, 20_000)] },
  },
  {
    rule: 'comesToRest',
    title: 'the down command is ignored',
    plant: () => dropInputs(({ type }) => type === 'down'),
    plan: { ...CRASH, settings: { strategy: 'manual' } },
  },
  {
    rule: 'neverThrows',
    title: 'the machine throws',
    plant: () =>
      mapEvents(() => {
        throw new Error('planted')
      }),
  },
  {
    rule: 'zonesAreTold',
    title: 'zoneUnreachable is not published',
    plant: () => mapEvents((event) => (event.type === 'zoneUnreachable' ? [] : [event])),
    plan: { ...PARTITION, settings: { zones: 3 } },
  },
  {
    rule: 'centersStandApart',
    title: 'other data centres are missing from the state',
    plant: () =>
      vi.spyOn(Machine.prototype, 'state').mockImplementation(function (this: Machine) {
        return { ...state.call(this), dataCenters: [] }
      }),
    plan: { settings: { otherCenters: 1 }, faultsMs: 10_000 },
  },
]
