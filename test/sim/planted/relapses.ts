/** Holes that a search has found, opened again by one edit each, under the plan of `../plans` that had brought them out. */
import { readFileSync } from 'node:fs'
import { readPlan } from '../../../src/lab/sim/plan/read-plan.js'
import type { Bug } from './bugs.js'

function relapse(name: string, rule: string, from: number, file: string, find: string, replace: string): Bug {
  const plan = readPlan(readFileSync(new URL(`../plans/${name}.json`, import.meta.url), 'utf8'))
  // The first try has the seed of the plan itself.
  const aim: Bug['aim'] = ({ seed }) => ({ ...plan, seed: plan.seed + seed - 1 })
  return { title: name.replaceAll('-', ' '), rule, from, file, find, replace, aim }
}

export const RELAPSES: readonly Bug[] = [
  relapse(
    'last-words-beside-a-dead-member',
    'oneCluster',
    1,
    'core/agreement.ts',
    'if (!this.isOver(member)) return false',
    '',
  ),
  relapse(
    'lease-holder-falls-into-the-minority',
    'oneClusterAgain',
    1,
    'core/downing/lease-hold.ts',
    '&& this.noted !== undefined',
    '&& this.downed.size === 0',
  ),
  relapse(
    'two-candidates-split-the-voters',
    'oneClusterAgain',
    1,
    'core/nomination.ts',
    'this.lowerRival(this.candidate())',
    'this.candidate()',
  ),
  relapse(
    'voters-name-each-other-in-a-circle',
    'oneClusterAgain',
    1,
    'core/nomination.ts',
    'this.closesCircle(lowest as UniqueAddress)',
    'false',
  ),
  relapse('only-observer-is-stalled', 'verdictsAreTrue', 1, 'core/observation.ts', 'areFew ?', 'false ?'),
  relapse(
    'newcomer-sees-a-removal',
    'oneCluster',
    22,
    'core/joining.ts',
    'this.env.agreement.noteConverged()',
    '',
  ),
  relapse(
    'half-of-the-seeds-that-are-left',
    'oneCluster',
    85,
    'core/founding-quorum.ts',
    '!this.areMostHeard(others)',
    'false',
  ),
  relapse(
    'newcomer-leaves-a-lost-cluster',
    'oneClusterAgain',
    3,
    'core/stranding.ts',
    'counts({ status: standingOf(m) })',
    'counts(m)',
  ),
  relapse(
    'link-outlives-a-removal',
    'quarantineHolds',
    9,
    'core/links.ts',
    'return this.down(link.uid, link.session)',
    '{}',
  ),
  relapse(
    'outsider-joins-another-founder',
    'comesToRest',
    12,
    'core/meeting.ts',
    'sought.length > 0 ?',
    'false ?',
  ),
  relapse(
    'founder-has-lost-its-disk',
    'keptStateGoesOn',
    21,
    'core/joining.ts',
    'this.founding.returning()',
    '[]',
  ),
  relapse('only-a-newcomer-remembers', 'comesToRest', 1, 'core/nomination.ts', '!isAlike ||', '!hasLeft ||'),
  relapse(
    'founder-loses-its-first-newcomers',
    'oneCluster',
    1,
    'core/formation.ts',
    'minMembers < 3',
    'true',
  ),
  relapse('referee-was-no-member', 'oneCluster', 7, 'core/founding.ts', '...this.referee()', ''),
  relapse(
    'unit-is-left-from-a-cluster-that-gave-way',
    'oneOwner',
    1,
    'services/units/runner.ts',
    'gifts[at] !== 0',
    'true',
  ),
  relapse(
    'referee-is-killed-while-it-exits',
    'oneCluster',
    3,
    'cluster/last-members.ts',
    'return othersOf(state)',
    'return undefined',
  ),
  relapse(
    'two-newcomers-are-left-alone',
    'oneCluster',
    1,
    'core/nomination.ts',
    'TURNS_MAX = 3',
    'TURNS_MAX = 0',
  ),
  relapse(
    'namesake-speaks-for-a-silent-voter',
    'oneCluster',
    1,
    'core/founding-quorum.ts',
    'sameAddress(address, voter.address)',
    'true',
  ),
  relapse('lone-member-is-passed-over', 'oneCluster', 1, 'core/founding.ts', 'cutOff.length > 1', 'false'),
  relapse(
    'voters-meet-as-a-cut-ends',
    'oneCluster',
    1,
    'core/founding.ts',
    'CALLS_RARE_MS = 5000',
    'CALLS_RARE_MS = Infinity',
  ),
  relapse(
    'quorum-changes-between-two-saves',
    'keptStateGoesOn',
    1,
    'services/snapshots/witnesses.ts',
    'this.#known.clear()',
    '{}',
  ),
  relapse(
    'newcomer-gives-up-during-a-roll-call',
    'newcomersComeIn',
    1,
    'core/stranding.ts',
    'SOUGHT_MS = 2000',
    'SOUGHT_MS = 0',
  ),
]
