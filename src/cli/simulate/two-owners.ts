/** Explains the time for which a unit or lock had two owners without breaking a rule. */
import { durationText } from '../../cluster/text/duration.js'
import type { OwnerExemption } from '../../lab/sim/rules/owner-exemptions.js'
import type { Paint } from '../style.js'
import { counted } from './report.js'
import type { TwoOwnersTotal } from './totals.js'

const USE_LEASES =
  'use a quorum strategy, such as keepMajority(), with a dataDir on all nodes; or use an arbiter'

/** What happened, and how a user prevents it. */
const EXEMPTIONS: Readonly<Record<OwnerExemption, readonly [situation: string, remedy: string]>> = {
  noDataDir: [
    'nodes without a dataDir started a second history, because they could not reach the first',
    'give every node a dataDir, or use an arbiter',
  ],
  lostDataDir: [
    'nodes that had lost their dataDir started a second history, because they could not reach the first',
    'keep each dataDir on a lasting disk, and list three or more seeds; or use an arbiter',
  ],
  unstoredHistory: [
    'seeds that had not yet stored the first history started a second one',
    'let every seed join before you rely on units or locks, or use an arbiter',
  ],
  foundAlone: [
    'an explicit foundAloneAfterMs let nodes start a second history while the missing nodes ran',
    'do not set foundAloneAfterMs, or use an arbiter',
  ],
  override: [
    'an operator overrode a wait while the missing nodes ran',
    'stop the missing nodes before you run skein found',
  ],
  secondCluster: [
    'without leases, a node formed a second cluster, because it could not reach the first',
    USE_LEASES,
  ],
  noAddress: ['without leases, two clusters ran, and neither knew an address of the other', USE_LEASES],
  order: [
    'without leases, a running node was downed or replaced, and did not learn of that',
    `stop a node before you down or replace it; or ${USE_LEASES}`,
  ],
  unsafeAutoDown: ['that strategy keeps both sides of a partition', USE_LEASES],
}

export function twoOwnersLines(totals: Readonly<Record<string, TwoOwnersTotal>>, paint: Paint): string[] {
  return Object.entries(totals).flatMap(([exemption, { runs, ms, replay }]) => {
    const [situation, remedy] = EXEMPTIONS[exemption as OwnerExemption]
    return [
      `${paint('yellow', 'a unit or lock had two owners')} in ${counted(runs)} for ${durationText(ms)}, which the guarantees allow`,
      `  ${paint('bold', 'exemption')}  ${exemption}: ${situation}`,
      `  ${paint('bold', 'remedy')}     ${remedy}`,
      `  ${paint('bold', 'replay')}     ${replay}`,
    ]
  })
}
