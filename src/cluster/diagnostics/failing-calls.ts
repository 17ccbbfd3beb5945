/** Combines the message types that are failing on single nodes into the problems of a service. */
import { SUBSCRIBERS } from '../../messaging/dispatch/topic-names.js'
import { BRIEF_FAILURE_MS, type FailingType } from '../../messaging/metering/failing-types.js'
import { durationText } from '../text/duration.js'

/** A message type of which over 5% of the recent calls have failed, on at least one node. */
export interface FailingCalls {
  /** `in` if its handlers fail. `out` if only its callers see the failures, as when they find no instance. */
  readonly direction: 'in' | 'out'
  readonly type: string
  /** The unit or sharded name that the calls address, or `(subscribers)` for those of a topic. Otherwise empty. */
  readonly unit: string
  /** The first five nodeIds of the handlers, or of the callers. */
  readonly nodes: readonly string[]
  /** True unless most of the calls fail on one of the nodes. */
  readonly isPartial: boolean
  /** For how long the calls have failed. */
  readonly forMs: number
  /** The failure in words, with a recent error. */
  readonly why: string
}

const NODES_MAX = 5
const TYPES_MAX = 100

/** A handler's own report explains the failures of its callers, so it replaces theirs. The longest come first. */
export function failingCallsOf(
  reports: readonly { readonly nodeId: string; readonly calls: readonly FailingType[] }[],
  nowMs: number,
): FailingCalls[] {
  const lasting = reports
    .flatMap(({ nodeId, calls }) => calls.map((call) => ({ ...call, nodeId })))
    .filter(({ sinceMs }) => nowMs - sinceMs >= BRIEF_FAILURE_MS)
    .sort((a, b) => a.sinceMs - b.sinceMs)
  const byType = new Map<string, typeof lasting>()
  for (const one of lasting) {
    const key = `${one.unit}\0${one.type}`
    if (!byType.has(key)) byType.set(key, [])
    byType.get(key)!.push(one)
  }
  return [...byType.values()].slice(0, TYPES_MAX).map((all) => {
    const handlers = all.filter(({ direction }) => direction === 'in')
    const those = handlers.length > 0 ? handlers : all
    const { direction, type, unit, sinceMs, detail } = those[0]!
    const nodes = those.slice(0, NODES_MAX).map(({ nodeId }) => nodeId)
    const forMs = Math.round(nowMs - sinceMs)
    const to = unit === SUBSCRIBERS ? 'its subscribers' : JSON.stringify(unit)
    const what = `${JSON.stringify(type)}${unit === '' ? '' : ` to ${to}`}`
    const rest = those.length > nodes.length ? ` and ${those.length - nodes.length} more` : ''
    const where = `${direction === 'in' ? 'on' : 'from'} ${nodes.join(', ')}${rest}`
    const isPartial = those.every((one) => one.isPartial)
    const share = isPartial ? 'over 5% of the' : 'most'
    const why = `${share} calls of ${what} ${where} have failed for ${durationText(forMs)}: ${detail}`
    return { direction, type, unit, nodes, isPartial, forMs, why }
  })
}
