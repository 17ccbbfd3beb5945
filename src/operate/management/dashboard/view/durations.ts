/** The node's sentences are as old as the last poll. This advances their durations, so that all panels agree. */

import type { Uid } from '../../../../base/address.js'
import { durationText } from '../../../../cluster/text/duration.js'
import type { ClusterView } from './cluster-view.js'

/** Whole seconds: tenths would flicker. */
export function seconds(ms: number): string {
  return ms < 10_000 ? `${Math.max(0, Math.ceil(ms / 1000))} s` : durationText(ms)
}

/** The time of day in UTC. */
export function clockText(atMs = Date.now()): string {
  return new Date(atMs).toISOString().slice(11, 19)
}

/** Undefined while the explanation is older than the member's latest change. */
export function memberText(view: ClusterView, uid: Uid, nowMs: number): string | undefined {
  const facts = view.facts(uid)
  const { status, reachability } = view.member(uid) ?? facts ?? {}
  if (facts === undefined || facts.status !== status || facts.reachability !== reachability) return undefined
  if (facts.reachability === 'reachable') return facts.why
  const passedMs = nowMs - view.explainedAtMs
  return shift(facts.why, `${facts.reachability} for`, facts.reachabilityForMs, passedMs)
}

export function downingText({ explanation, explainedAtMs }: ClusterView, nowMs: number): string {
  const { why = '', decidesInMs, downsAllInMs } = explanation?.downing ?? {}
  const byMs = explainedAtMs - nowMs
  return shift(shift(why, 'decides in', decidesInMs, byMs), 'unstable in', downsAllInMs, byMs)
}

export function convergenceText({ explanation, explainedAtMs }: ClusterView, nowMs: number): string {
  const { why = '', blockedForMs } = explanation?.convergence ?? {}
  return shift(why, 'has waited', blockedForMs, nowMs - explainedAtMs)
}

function shift(sentence: string, lead: string, ms: number | undefined, byMs: number): string {
  if (ms === undefined) return sentence
  return sentence.replace(`${lead} ${durationText(ms)}`, `${lead} ${seconds(ms + byMs)}`)
}
