/** Explains the time for which a unit or lock had two owners without breaking a rule. */

import type { Paint } from '../../../cli/style.js'
import { durationText } from '../../../cluster/text/duration.js'
import type { OwnerExemption } from '../../sim/rules/owner-exemptions.js'
import { counted } from './report.js'
import type { TwoOwnersTotal } from './totals.js'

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
  override: [
    'an operator overrode a wait while the missing nodes ran',
    'stop the missing nodes before you run skein found',
  ],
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
