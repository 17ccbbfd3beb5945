/** What a node that has not joined yet waits for, as facts and as a sentence that says what an operator can do. */
import { type Address, formatAddress } from '../core/model/address.js'

export type Waiting =
  /** The newest lookup failed: what is known may be out of date. */
  | { readonly for: 'discovery'; readonly fault: string }
  /** Fewer nodes answer than must, this one included. */
  | {
      readonly for: 'contactPoints'
      readonly answering: number
      readonly required: number
      readonly silent: readonly SilentPoint[]
    }
  /** What discovery names has changed only just now. */
  | { readonly for: 'stability'; readonly remainingMs: number }
  /** Enough answer, but not all that discovery names. */
  | { readonly for: 'silent'; readonly silent: readonly SilentPoint[] }
  /** Another node is to found the cluster. */
  | { readonly for: 'founder'; readonly founder: Address }
  /** This one would, but too few of the others agree. */
  | { readonly for: 'agreement'; readonly agreeing: number; readonly required: number }
  /** There is no cluster yet, and none of those that answer may found one. */
  | { readonly for: 'cluster' }
  /** The members of the last cluster decide: of this node's, or of the one that `by` remembers. */
  | { readonly for: 'lastMembers'; readonly missing: readonly string[]; readonly by?: Address }

export interface SilentPoint {
  readonly address: Address
  readonly fault: string
}

/** The rest are counted. */
const NAMED_MAX = 5

export function waitingText(waiting: Waiting): string {
  switch (waiting.for) {
    case 'discovery':
      return `the last lookup failed, and nothing is founded on old news: ${waiting.fault}`
    case 'contactPoints': {
      const { answering, required, silent } = waiting
      const others = silent.length === 0 ? 'discovery names no others' : `silent: ${silentText(silent)}`
      return `${answering} of ${required} required contact points answer, this node included; ${others}`
    }
    case 'stability':
      return `discovery has changed; it must stay as it is for another ${waiting.remainingMs} ms`
    case 'silent':
      return `enough contact points answer, but not all: ${silentText(waiting.silent)}. Take them out of discovery, or set contactAllPoints to false`
    case 'founder':
      return `${formatAddress(waiting.founder)} is to found the cluster, since its address is the lowest`
    case 'agreement':
      return `this node is to found the cluster, but only ${waiting.agreeing} of ${waiting.required} contact points agree: the others see somebody else, or too few`
    case 'cluster':
      return 'no contact point belongs to a cluster, and newClusterEnabled is false for all that answer: start one that may found it'
    case 'lastMembers':
      return `${lastMembersText(waiting.missing, waiting.by)}. Where they are gone for good, \`skein found\` ends the wait`
  }
}

function lastMembersText(missing: readonly string[], by: Address | undefined): string {
  if (by !== undefined)
    return `${formatAddress(by)} remembers a cluster, whose members decide on the next one`
  const more = missing.length > NAMED_MAX ? ` and ${missing.length - NAMED_MAX} more` : ''
  const who = missing.length === 0 ? 'contact points' : `${missing.slice(0, NAMED_MAX).join(', ')}${more}`
  return `the members of the last cluster decide on the next one; missing: ${who}`
}

function silentText(silent: readonly SilentPoint[]): string {
  const named = silent.slice(0, NAMED_MAX).map(({ address, fault }) => `${formatAddress(address)} (${fault})`)
  const more = silent.length - named.length
  return `${named.join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
