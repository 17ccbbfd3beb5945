/**
 * Detects a request that would wait for its own chain of callers. A handler's request to a unit carries a header
 * with the turns that wait for it. The receiver refuses the request if one of those turns is its current one.
 *
 * skein cannot see whether a handler awaits its request. So the receiver's turn gets a moment to go on.
 */
import { DeliveryFailure } from '../../../cluster/events/handler-failure.js'
import { emptyRecord, type MessageHeaders, NO_HEADERS } from '../../../messaging/headers.js'
import { UNIT_LIMITS } from '../limits.js'
import { type Addressee, topicOf } from '../unit-names.js'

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

export function includesAny(callers: string, links: Iterable<string>): boolean {
  const chain = callers.split(SEPARATOR)
  for (const link of links) if (chain.includes(link)) return true
  return false
}

/** `link` is the current turn of the recipient. */
export function cycleOf(callers: string, link: string, to: Addressee): Error | undefined {
  const links = callers.split(SEPARATOR)
  if (!links.includes(link)) return undefined
  const names = [...links.slice(links.indexOf(link)), link].map((one) =>
    decodeURIComponent(one.slice(one.indexOf(':') + 1)),
  )
  const why = `the request would wait for its own caller, in the cycle ${names.join(' -> ')}. It was not handled. Pass the data with the first request, or use send() for one of the calls`
  return new DeliveryFailure(topicOf(to), new Error(why), 'start')
}

/** The headers that a handler sees, and may pass on. */
export function withoutChain(headers: MessageHeaders): MessageHeaders {
  const { [CHAIN_HEADER]: _, ...rest } = headers
  return Object.keys(rest).length === 0 ? NO_HEADERS : Object.freeze(Object.assign(emptyRecord(), rest))
}

function nameOf({ unit, entity }: Addressee): string {
  return entity === undefined ? unit : `${unit.replace(/#\d+$/, '')}/${entity}`
}
