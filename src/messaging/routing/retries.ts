/** What a router does after a failed attempt: which member it sets aside, and whether and where it tries again. */
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { about, LEAVING } from '../failures.js'
import type { Attempt } from './attempts.js'
import type { Chooser } from './chooser.js'
import { ROUTING_LIMITS } from './limits.js'
import type { Pool } from './pools.js'
import type { CallGate, RouterPorts } from './ports.js'
import type { RetryBudget } from './retry-budget.js'
import { retryRule } from './retry-rules.js'
import type { Routee } from './routee.js'
import { ANY_ROLE, type ResolvedRouterOptions, type RouterRequestOptions } from './router-options.js'
import type { TypeHealth } from './type-health.js'
import type { WarmMembers } from './warm-members.js'

/** The state of one router, which its calls share. */
export interface Routing {
  readonly options: ResolvedRouterOptions
  readonly ports: RouterPorts
  readonly pool: Pool
  /** Undefined if calls never wait for a member. */
  readonly gate: CallGate | undefined
  /** Set if the node connects in advance for this router. */
  readonly warm: WarmMembers | undefined
  readonly chooser: Chooser
  readonly budget: RetryBudget
  readonly counters: Record<'requests' | 'sends' | 'retries' | 'retriesOverBudget' | 'withoutMember', number>
  isClosed: boolean
}

/**
 * Excludes a quarantined member. Sets a member aside if it is unreachable or its outbox is full, unless its state has
 * changed since the attempt began. Other errors have no effect.
 */
export function recordFailure({ options, ports, pool }: Routing, { routee, member, error }: Attempt): void {
  const code = isSkeinError(error) ? error.code : undefined
  ports.targets?.onFailure(member, error)
  if (code === 'ERR_SKEIN_OUTBOX_FULL') pool.backPressure.note(routee)
  if (code === 'ERR_SKEIN_QUARANTINED') {
    pool.routees.lose(routee)
  } else if (code === 'ERR_SKEIN_UNREACHABLE' || code === 'ERR_SKEIN_OUTBOX_FULL') {
    if (routee.member !== member) return
    pool.routees.setAside(routee, ports.nowMs() + options.setAsideMs)
  }
}

/**
 * Calls `send` with one member, and with another if it throws and `nextForSend` allows a retry. For `nowMs`, see
 * `Chooser.first`.
 */
export function withOneMember<T>(
  routing: Routing,
  topic: string,
  key: string | undefined,
  health: TypeHealth | undefined,
  nowMs: number | undefined,
  send: (to: Routee) => T,
): T {
  let failed: Attempt[] | undefined
  let routee = routing.chooser.first(key, health, nowMs) ?? failWithoutMember(routing, topic)
  for (;;) {
    const { member } = routee
    try {
      return send(routee)
    } catch (error) {
      const attempt = { routee, member, error }
      failed ??= []
      failed.push(attempt)
      recordFailure(routing, attempt)
      const next = key === undefined ? nextForSend(routing, failed, health) : undefined
      if (next === undefined) throw error
      routee = next
    }
  }
}

/** Counts and throws the error of a call that finds no eligible member. */
export function failWithoutMember({ options, ports, pool, counters }: Routing, topic: string): never {
  counters.withoutMember += 1
  ports.meter.noteFailure('out', topic)
  if (ports.targets !== undefined) throw ports.targets.unavailable(topic)
  const { dataCenter, role } = options
  const where = dataCenter === undefined ? '' : ` in data centre ${dataCenter}`
  const which = role === ANY_ROLE ? '' : ` with the role ${JSON.stringify(role)}`
  const why = pool.routees.why(pool.state)
  const error = new SkeinError(
    'ERR_SKEIN_UNREACHABLE',
    `${JSON.stringify(topic)}: no member${which}${where} is available: ${why}. Nothing was sent; try again when one is up and reachable`,
    { retryable: true },
  )
  throw about(error, undefined, topic, false)
}

/** Chooses the next member for a one-way message. Failed sends queued nothing, so this cannot duplicate it. */
function nextForSend(
  { options, chooser }: Routing,
  failed: readonly Attempt[],
  health: TypeHealth | undefined,
): Routee | undefined {
  const rule = retryRule(failed.at(-1)!.error)
  if (rule === undefined || rule.maybeHandled) return undefined
  if (failed.length >= options.attemptsMax) return undefined
  return chooser.forRetry(failed, undefined, health)
}

/** Chooses the member for a retry, or returns undefined. The budget is checked last, because the check spends it. */
export function nextForRequest(
  routing: Routing,
  failed: readonly Attempt[],
  options: RouterRequestOptions,
  key: string | undefined,
  health: TypeHealth,
): Routee | undefined {
  if (!mayRetry(routing, failed, options, health)) return undefined
  const next = routing.chooser.forRetry(failed, key, health)
  if (next === undefined) return undefined
  if (!lackedHandler(failed.at(-1)!) && !routing.budget.withdraw(routing.ports.nowMs())) {
    routing.counters.retriesOverBudget += 1
    return undefined
  }
  return next
}

/**
 * With `waitForReady`, a call that was not handled and has no member left waits like a new one. That costs neither an
 * attempt nor budget.
 */
export function startsOver({ options, pool, gate }: Routing, error: unknown): boolean {
  if (!options.waitForReady || !isSkeinError(error) || error.maybeHandled !== false) return false
  return retryRule(error) !== undefined && pool.inReach().length === 0 && gate!.isPending
}

/**
 * A refusal by a leaving member shows that a list with it is outdated. If the call has tried every listed member, it
 * waits for the newer list, which may name a successor. Returns undefined if the call need not wait.
 */
export function newerList(
  { options, ports, pool }: Routing,
  failed: readonly Attempt[],
  endMs: number,
  signal: AbortSignal | undefined,
): Promise<unknown> | undefined {
  const { member, error } = failed.at(-1)!
  if (ports.awaitLeave === undefined || (options.attemptsMax === 1 && !options.waitForReady)) return undefined
  if (!isSkeinError(error, 'ERR_SKEIN_NO_HANDLER') || !error.message.includes(`: ${LEAVING}`))
    return undefined
  const hasTriedAll = pool.inReach().every((routee) => failed.some((attempt) => attempt.routee === routee))
  return hasTriedAll ? ports.awaitLeave(member, endMs - ports.nowMs(), signal) : undefined
}

export function mayRetry(
  routing: Routing,
  failed: readonly Attempt[],
  options: RouterRequestOptions,
  health: TypeHealth,
): boolean {
  const rule = retryRule(failed.at(-1)!.error)
  if (rule === undefined || (rule.maybeHandled && options.idempotent !== true)) return false
  return !routing.isClosed && options.signal?.aborted !== true && hasAttemptLeft(routing, failed, health)
}

/** Members without the handler do not count while another member may have it. */
function hasAttemptLeft(
  { options: { attemptsMax }, pool }: Routing,
  failed: readonly Attempt[],
  { avoidances }: TypeHealth,
): boolean {
  if (failed.length < attemptsMax) return true
  const refusals = Math.min(failed.filter(lackedHandler).length, ROUTING_LIMITS.refusalsMax)
  if (attemptsMax === 1 || failed.length - refusals >= attemptsMax) return false
  return pool.inReach().some((routee) => avoidances.reasonOf(routee) !== 'noHandler')
}

function lackedHandler({ error }: Attempt): boolean {
  return isSkeinError(error, 'ERR_SKEIN_NO_HANDLER')
}
