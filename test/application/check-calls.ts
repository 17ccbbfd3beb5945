/** Checks each call against docs/reference/delivery.md and docs/reference/unit-lifecycle.md. */
import { TOO_LATE } from '../../src/messaging/failures.js'
import { isSkeinError } from '../../src/node/index.js'
import { isExempt } from './check-delays.js'
import { type Call, type Condition, describeCall, type History, isOneWay } from './history.js'
import { isLedger } from './ledgers.js'
import { REJECTED } from './world.js'

/** The default timeout of a message to a unit. No other one-way message waits longer, except in a session. */
const SEND_MS = 60_000
/** Timers are coarse. */
const TIMEOUT_SLACK_MS = 1000

export function checkCalls(history: History): void {
  for (const call of history.calls) {
    const rule = brokenRule(history, call)
    if (rule !== undefined) history.violate(rule, describeCall(call))
  }
  const oneWay = history.calls.filter((call) => isOneWay(call) && !call.error)
  for (const calls of groupBy(oneWay, ({ from, to }) => `${from.name} ${to}`)) {
    checkOrder(history, calls)
    checkLosses(history, calls)
  }
  checkRefusals(history)
}

/** Even during a fault, an owner refuses a send before its handler only if the recipient cannot start. */
function checkRefusals(history: History): void {
  for (const { topic, reason, maybeDelivered, on, atMs } of history.deadLetters) {
    if (!topic.startsWith('skein:unit/') || reason !== 'refused' || maybeDelivered) continue
    if (!history.had(['unitFailure', 'missingVersion'], atMs - 2 * SEND_MS, atMs))
      history.violate('no send is shed', `from ${on.name} to ${topic} at ${atMs} ms`)
  }
}

function brokenRule(history: History, call: Call): string | undefined {
  const { kind, from, error, handlings, startMs, endMs, timeoutMs = Number.POSITIVE_INFINITY } = call
  const receivers = new Set(handlings.map(({ by }) => by))
  // A session repeats a message for the next process of its receiver.
  const handlingsMax = kind === 'session' ? receivers.size : Math.min(call.copies, receivers.size)
  if (!call.idempotent && !call.isOutgoing && handlings.length > handlingsMax)
    return 'no message is handled twice'
  if (from.isCrashed && (endMs === undefined || endMs >= from.endMs!)) return undefined
  if (endMs === undefined) return 'every call settles'
  if (
    endMs - startMs > timeoutMs + TIMEOUT_SLACK_MS &&
    !from.pauseEndsMs.some((atMs) => atMs > startMs && Math.abs(endMs - atMs) <= TIMEOUT_SLACK_MS)
  )
    return 'a request settles by its deadline'
  if (error === undefined) return undefined
  if (!isSkeinError(error)) return 'a call fails with an error code'
  // E8: a stored request is sent again if its handler's reaction is lost. `check-state.ts` checks that it is.
  const isSentAgain = call.isOutgoing === true && handlings.every(({ atMs }) => atMs > endMs)
  if (error.maybeHandled === false && handlings.length > 0 && !isSentAgain)
    return 'no call with maybeHandled: false was handled'
  if (kind === 'request' && error.maybeHandled === undefined) return 'a failed request has maybeHandled'
  return mayFail(history, call) ? undefined : 'a call fails only for a documented reason'
}

function mayFail(history: History, call: Call): boolean {
  const { code, cause, message } = call.error!
  const had = (...conditions: Condition[]) => history.had(conditions, call.startMs, call.endMs!)
  const causeCode = (cause as { code?: string } | undefined)?.code
  if (causeCode === REJECTED) return true
  if (causeCode === 'ERR_SKEIN_INVALID_STATE' && call.isInvalid) return true
  if ((code === 'ERR_SKEIN_TIMEOUT' || code === 'ERR_SKEIN_BUSY') && had('slow')) return true
  // Slowness fails only a call whose own deadline has passed, or would pass in the backlog.
  const isLate = call.endMs! - call.startMs >= (call.timeoutMs ?? SEND_MS) || message.includes(TOO_LATE)
  if (isLate && had('busy')) return true
  if (code === 'ERR_SKEIN_ABORTED' && call.signal?.aborted) return true
  return isExempt(history, call, call.endMs!)
}

/** `calls` have the same sender and destination, and are in call order. */
function checkOrder(history: History, calls: readonly Call[]): void {
  const all = calls.flatMap((call) => call.handlings.map((handling) => ({ call, ...handling })))
  for (const handlings of groupBy(all, ({ call, by }) => (isLedger(call.to) ? '' : by.name)))
    for (const [index, { call, order, atMs }] of handlings.entries()) {
      const next = handlings[index + 1]
      if (next === undefined || next.order > order) continue
      // A message that the owner of a unit refuses is resent, and can be overtaken.
      if (isLedger(call.to) && history.had(['fault', 'move'], call.startMs, atMs)) continue
      history.violate('sends are handled in order', `#${next.call.id} overtook ${describeCall(call)}`)
    }
}

/** `calls` have the same sender and destination. A dead letter does not identify its message, so this counts them. */
function checkLosses(history: History, calls: readonly Call[]): void {
  const { from, to, kind } = calls[0]!
  const lost = calls.filter(({ handlings, copies }) => handlings.length < copies)
  for (const call of lost) {
    const isExcused =
      kind === 'session'
        ? from.isLost || (!call.isStored && from.endMs !== undefined)
        : isExempt(history, call, call.startMs + SEND_MS)
    if (!isExcused) history.violate('a send is handled, or fails for a documented reason', describeCall(call))
  }
  if (kind === 'session') return
  const letters = history.deadLetters.filter(
    ({ topic, on }) => topic.split('/').at(-1) === to && (on === from || !isLedger(to)),
  )
  const reported = letters.reduce((sum, { count }) => sum + count, 0)
  // A process that has ended cannot report its queue.
  const reportable = lost.filter(
    ({ startMs }) => from.endMs === undefined || from.endMs > startMs + 2 * SEND_MS,
  )
  if (reportable.length > reported)
    history.violate(
      'no send is lost silently',
      `${reportable.length} lost and ${reported} reported, such as ${describeCall(reportable[0]!)}`,
    )
  const undelivered = letters.filter(({ maybeDelivered, reason }) => !maybeDelivered && reason !== 'expired')
  if (isLedger(to) && undelivered.reduce((sum, { count }) => sum + count, 0) > lost.length)
    history.violate('no send with maybeDelivered: false was handled', `from ${from.name} to ${to}`)
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Iterable<T[]> {
  const groups = new Map<string, T[]>()
  for (const item of items) {
    const key = keyOf(item)
    if (!groups.has(key)) groups.set(key, [])
    groups.get(key)!.push(item)
  }
  return groups.values()
}
