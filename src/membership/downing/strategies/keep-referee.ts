/** The `keepReferee` strategy. */
import { type Address, formatAddress, parseAddress, sameAddress } from '../../../base/address.js'
import type { DowningStrategy, ObservedMember, Verdict } from '../../model/downing-strategy.js'
import { counts, split } from '../../state/member-status.js'
import { type DowningOptions, timesOf } from './options.js'

export interface KeepRefereeOptions extends DowningOptions {
  /** The referee's advertised address, as `'host:port'` or `{ host, port }`. */
  readonly address: Address | string
  /** If the referee's side has fewer members than this, it goes down too. Default 1. */
  readonly downAllIfLessThanNodes?: number | undefined
}

/** Keeps the side with one designated member, the referee. If the referee fails, all members go down. */
export function keepReferee(options: KeepRefereeOptions): DowningStrategy {
  const { address, downAllIfLessThanNodes = 1 } = options
  const parsed = typeof address === 'string' ? parseAddress(address) : address
  const referee = parsed === undefined ? String(address) : formatAddress(parsed)
  return {
    name: 'keepReferee',
    ...timesOf(options),
    settings: { address: referee, downAllIfLessThanNodes },
    isEnough: (members, reached) => {
      // Use the referee's newest incarnation: an earlier one may still be a voter.
      const incarnations = members.filter((m) => isAt(m, parsed)).map((m) => m.uid)
      const newest = incarnations.toSorted().at(-1)
      return newest !== undefined && reached.has(newest) && reached.size >= downAllIfLessThanNodes
    },
    decide: ({ members }) => decideReferee(members, referee, downAllIfLessThanNodes),
  }
}

function isAt(member: ObservedMember, address: Address | undefined): boolean {
  return address !== undefined && sameAddress(member.address, address)
}

function decideReferee(members: readonly ObservedMember[], referee: string, membersMin: number): Verdict {
  const { here, there } = split(members.filter(counts))
  const evidence = { referee, reachable: here.length, unreachable: there.length }
  const address = parseAddress(referee)
  if (!here.some((m) => isAt(m, address))) {
    const why = `${referee}, the referee, is not on this side`
    return { decision: 'downReachable', evidence: { ...evidence, why } }
  }
  if (here.length < membersMin) {
    const why = `${here.length} on the side of the referee, but downAllIfLessThanNodes is ${membersMin}`
    return { decision: 'downAll', evidence: { ...evidence, why } }
  }
  const why = `${referee}, the referee, is on this side`
  return { decision: 'downUnreachable', evidence: { ...evidence, why } }
}
