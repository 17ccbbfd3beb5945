/** Builds a downing strategy from a name and options, as given on the command line or in a file. */

import type { DowningStrategy } from '../model/downing-strategy.js'
import { downAll } from './strategies/down-all.js'
import { keepMajority } from './strategies/keep-majority.js'
import { keepOldest } from './strategies/keep-oldest.js'
import { keepReferee } from './strategies/keep-referee.js'
import { leaseMajorityRule } from './strategies/lease-majority.js'
import { manual } from './strategies/manual.js'
import type { DowningOptions } from './strategies/options.js'
import { staticQuorum } from './strategies/static-quorum.js'
import { unsafeAutoDown } from './strategies/unsafe-auto-down.js'

export const DOWNING_NAMES = [
  'staticQuorum',
  'keepMajority',
  'keepOldest',
  'keepReferee',
  'downAll',
  'leaseMajority',
  'manual',
  'unsafeAutoDown',
] as const
export type DowningName = (typeof DOWNING_NAMES)[number]

/** The options of all strategies. Each strategy reads only its own. */
export interface DowningChoice extends DowningOptions {
  readonly name: DowningName
  readonly role?: string | undefined
  readonly quorumSize?: number | undefined
  readonly downIfAlone?: boolean | undefined
  readonly referee?: string | undefined
  readonly downAllIfLessThanNodes?: number | undefined
  readonly acquireDelayMs?: number | undefined
}

/**
 * Builds the strategy; `leaseMajority` has no lease attached. The options are validated when a node joins.
 */
export function strategyOf(choice: DowningChoice): DowningStrategy {
  switch (choice.name) {
    case 'staticQuorum':
      return staticQuorum({ ...choice, quorumSize: choice.quorumSize as number })
    case 'keepMajority':
      return keepMajority(choice)
    case 'keepOldest':
      return keepOldest(choice)
    case 'keepReferee':
      return keepReferee({ ...choice, address: choice.referee as string })
    case 'downAll':
      return downAll(choice)
    case 'leaseMajority':
      return leaseMajorityRule(choice)
    case 'manual':
      return manual()
    case 'unsafeAutoDown':
      return unsafeAutoDown({ afterMs: choice.stableAfterMs ?? 20_000 })
  }
}
