/**
 * A handler's request to a unit carries a header with the turns that wait for it. A draining shard serves the requests
 * that its own turns await, and `cycles.ts` follows the last turn of the chain.
 */
import { emptyRecord, type MessageHeaders, NO_HEADERS } from '../../../messaging/headers.js'
import { UNIT_LIMITS } from '../limits.js'
import type { Addressee } from '../unit-names.js'

export const CHAIN_HEADER = 'skein-callers'

/** Separates the turns of a chain. `encodeURIComponent` escapes it within a name. */
const SEPARATOR = ' '

/** Names one turn across the cluster. `number` counts the turns of the owner that has `fence`. */
export function linkOf(to: Addressee, fence: number, number: number): string {
  return `${fence}.${number}:${encodeURIComponent(Buffer.from(nameOf(to)).toString())}`
}

/** A chain that is too long loses its first callers. */
export function extendChain(callers: string | undefined, link: string): string {
  let chain = callers === undefined ? link : callers + SEPARATOR + link
  while (chain.length > UNIT_LIMITS.callChainLengthMax && chain.includes(SEPARATOR))
    chain = chain.slice(chain.indexOf(SEPARATOR) + 1)
  return chain
}

export function includesAny(callers: string, turns: Iterable<{ readonly link: string }>): boolean {
  const chain = callers.split(SEPARATOR)
  for (const { link } of turns) if (chain.includes(link)) return true
  return false
}

/** The link of the turn that has made the request. */
export function lastOf(callers: string): string {
  return callers.slice(callers.lastIndexOf(SEPARATOR) + 1)
}

export function nameIn(link: string): string {
  return decodeURIComponent(link.slice(link.indexOf(':') + 1))
}

/** The headers that a handler sees, and may pass on. */
export function withoutChain(headers: MessageHeaders): MessageHeaders {
  const { [CHAIN_HEADER]: _, ...rest } = headers
  return Object.keys(rest).length === 0 ? NO_HEADERS : Object.freeze(Object.assign(emptyRecord(), rest))
}

function nameOf({ unit, entity }: Addressee): string {
  return entity === undefined ? unit : `${unit.replace(/#\d+$/, '')}/${entity}`
}
