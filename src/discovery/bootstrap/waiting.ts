/** What a bootstrap waits for, as data and as a message for operators. */

import { type Address, formatAddress } from '../../base/address.js'
import { listText } from '../../base/list-text.js'

export type Waiting =
  /** The latest lookup failed. */
  | { readonly for: 'discovery'; readonly fault: string }
  /** Fewer than `requiredContactPoints` nodes answer. */
  | {
      readonly for: 'contactPoints'
      readonly answering: number
      readonly required: number
      readonly silent: readonly SilentPoint[]
    }
  /** The lookup result changed less than `stableMarginMs` ago. */
  | { readonly for: 'stability'; readonly remainingMs: number }
  /** Enough nodes answer, but `contactAllPoints` requires all. */
  | { readonly for: 'silent'; readonly silent: readonly SilentPoint[] }
  /** All preconditions are met, and this address is the lowest. */
  | { readonly for: 'founder'; readonly founder: Address }
  /** No node that answers may found a cluster. */
  | { readonly for: 'cluster' }
  /** Too few nodes answer, and these remembered members are missing. */
  | { readonly for: 'lastMembers'; readonly missing: readonly string[] }

export interface SilentPoint {
  readonly address: Address
  readonly fault: string
}

const NAMED_MAX = 5

export function waitingText(waiting: Waiting): string {
  switch (waiting.for) {
    case 'discovery':
      return `no cluster is founded while the discovery lookup fails: ${waiting.fault}`
    case 'contactPoints': {
      const { answering, required, silent } = waiting
      const others = silent.length === 0 ? 'discovery lists no other nodes' : `silent: ${silentText(silent)}`
      return `${answering} of ${required} required contact points answer, this node included; ${others}`
    }
    case 'stability':
      return `discovery has changed; it must be stable for another ${waiting.remainingMs} ms`
    case 'silent':
      return `enough contact points answer, but not all: ${silentText(waiting.silent)}. Take them out of discovery, or set contactAllPoints to false`
    case 'founder':
      return `${formatAddress(waiting.founder)} is expected to found the cluster, because its address is the lowest`
    case 'cluster':
      return 'no contact point belongs to a cluster, and newClusterEnabled is false on all that respond: start a node with it enabled'
    case 'lastMembers':
      return `waiting for members of the last cluster; missing: ${listText(waiting.missing, NAMED_MAX)}. If they are permanently gone, run \`skein found\``
  }
}

function silentText(silent: readonly SilentPoint[]): string {
  const faults = silent.map(({ address, fault }) => `${formatAddress(address)} (${fault})`)
  return listText(faults, NAMED_MAX)
}
