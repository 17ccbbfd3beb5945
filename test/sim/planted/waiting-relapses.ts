/** Relapses of waiting: for a side before the lease is used, and for an owner before its unit is claimed. */
import type { Bug } from './bugs.js'
import { relapse } from './relapse.js'

const ATTENDANCE = 'core/downing/attendance.ts'

export const WAITING_RELAPSES: readonly Bug[] = [
  relapse(
    'voter-is-bound-to-a-dead-stranger',
    'oneClusterAgain',
    1,
    'core/founding.ts',
    ', ...strangers',
    '',
  ),
  relapse(
    'lost-dials-start-the-wait-anew',
    'oneClusterAgain',
    90,
    'core/refusals.ts',
    '!isRefused && this.mayGoOn(name)',
    'false',
  ),
  relapse(
    'founder-goes-deaf-before-its-voters-are-in',
    'keptStateGoesOn',
    1,
    'services/snapshots/witnesses.ts',
    ' || this.#isOnItsWay(nodeId)',
    '',
  ),
  relapse(
    'term-is-forgotten-in-a-restart',
    'fencesRise',
    1,
    'services/units/live-work.ts',
    'await this.#terms?.load()',
    'undefined',
  ),
  relapse(
    'leader-is-cut-off-before-it-uses-the-lease',
    'oneClusterAgain',
    1,
    ATTENDANCE,
    'epochs.hasReported(m.uid)',
    'true',
  ),
  relapse(
    'holder-misses-its-side-late',
    'oneClusterAgain',
    1,
    ATTENDANCE,
    '2 * settings.downing.stableAfterMs',
    'settings.downing.stableAfterMs',
  ),
  relapse(
    'awaited-owner-is-downed',
    'everyUnitHasAnOwner',
    1,
    'services/units/live-work.ts',
    "'recovered', 'memberDowned', 'memberRemoved']",
    "'recovered']",
  ),
  relapse(
    'late-observers-clear-the-cut-off',
    'verdictsAreTrue',
    1,
    'core/judgement.ts',
    'this.late.settle()',
    'false',
  ),
  relapse(
    'voter-forgets-the-later-cluster',
    'oneCluster',
    1,
    'core/later-cluster.ts',
    'if (!this.hasChanged)',
    'if (true)',
  ),
  relapse(
    'copy-takes-a-name-in-the-next-cluster',
    'oneClusterAgain',
    1,
    'core/cluster-search.ts',
    '...this.movedFrom()',
    '',
  ),
  relapse(
    'word-of-a-removed-member-is-passed-on',
    'endsHaveCauses',
    1,
    'core/defectors.ts',
    'yieldsBy === undefined',
    'true',
  ),
  relapse(
    'losing-side-ends-one-by-one',
    'oneClusterAgain',
    1,
    'core/downing/shown.ts',
    "env.settings.aggregation === 'quorum'",
    'false',
  ),
]
