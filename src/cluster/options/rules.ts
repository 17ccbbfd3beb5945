/** Cross-option validation. Each rule names the option to change and explains the constraint. */
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { ResolvedOptions } from './member-options.js'

interface Rule {
  /** The option that the error names. */
  readonly path: string
  readonly value: (o: ResolvedOptions) => number
  /** Receives the resolved options, so explicit values are also checked against defaults. */
  readonly holds: (o: ResolvedOptions) => boolean
  readonly expectation: (o: ResolvedOptions) => string
}

const freezeToleranceOf = (o: ResolvedOptions): number => o.heartbeat.freezeToleranceMs ?? 0

/** Ordered by subsystem: failure detection, dialling, joining, downing. */
const RULES: readonly Rule[] = [
  {
    path: 'heartbeat.acceptablePauseMs',
    value: (o) => o.heartbeat.acceptablePauseMs,
    holds: (o) => o.heartbeat.acceptablePauseMs >= o.heartbeat.intervalMs,
    expectation: (o) =>
      `at least heartbeat.intervalMs (${o.heartbeat.intervalMs}): a single lost heartbeat must not cause a suspicion`,
  },
  {
    path: 'heartbeat.stalledAfterMs',
    value: (o) => o.heartbeat.stalledAfterMs,
    holds: (o) => o.heartbeat.stalledAfterMs >= o.heartbeat.intervalMs,
    expectation: (o) =>
      `at least heartbeat.intervalMs (${o.heartbeat.intervalMs}): the event loop is sampled once per heartbeat`,
  },
  {
    path: 'maxLoopStallMs',
    value: (o) => o.maxLoopStallMs,
    holds: (o) => o.maxLoopStallMs > o.heartbeat.stalledAfterMs,
    expectation: (o) =>
      `more than heartbeat.stalledAfterMs (${o.heartbeat.stalledAfterMs}): a member must be reported as stalled before it becomes unreachable`,
  },
  {
    path: 'heartbeat.freezeToleranceMs',
    value: freezeToleranceOf,
    holds: (o) => o.detection === undefined || freezeToleranceOf(o) <= o.detection.targets.detectWithinMs,
    expectation: (o) =>
      `at most detection.detectWithinMs (${o.detection?.targets.detectWithinMs}): a frozen member would be detected too late. Set only one of the two`,
  },
  {
    path: 'heartbeat.freezeToleranceMs',
    value: freezeToleranceOf,
    holds: (o) => freezeToleranceOf(o) <= o.maxLoopStallMs,
    expectation: (o) =>
      `at most maxLoopStallMs (${o.maxLoopStallMs}): any stalled member becomes unreachable after that time`,
  },
  {
    path: 'dial.backoffWatchedMaxMs',
    value: (o) => o.dial.backoffWatchedMaxMs,
    holds: (o) => o.dial.backoffWatchedMaxMs >= o.dial.backoffMinMs,
    expectation: (o) => `at least dial.backoffMinMs (${o.dial.backoffMinMs})`,
  },
  {
    path: 'dial.backoffMaxMs',
    value: (o) => o.dial.backoffMaxMs,
    holds: (o) => o.dial.backoffMaxMs >= o.dial.backoffMinMs,
    expectation: (o) => `at least dial.backoffMinMs (${o.dial.backoffMinMs})`,
  },
  {
    path: 'dial.backoffMaxMs',
    value: (o) => o.dial.backoffMaxMs,
    holds: (o) => o.dial.backoffMaxMs >= o.dial.backoffWatchedMaxMs,
    expectation: (o) =>
      `at least dial.backoffWatchedMaxMs (${o.dial.backoffWatchedMaxMs}): watched peers are dialled no less often`,
  },
  {
    path: 'seedNodeTimeoutMs',
    value: (o) => o.seedNodeTimeoutMs,
    holds: (o) => o.seedNodeTimeoutMs < o.joinTimeoutMs,
    expectation: (o) =>
      `less than joinTimeoutMs (${o.joinTimeoutMs}): a node would give up before its seeds may found a cluster`,
  },
  {
    path: 'dial.connectTimeoutMs',
    value: (o) => o.dial.connectTimeoutMs,
    holds: (o) => o.dial.connectTimeoutMs < o.joinTimeoutMs || o.seeds === undefined,
    expectation: (o) =>
      `less than joinTimeoutMs (${o.joinTimeoutMs}): one dead seed would use up the whole time`,
  },
  {
    path: 'rollCallTimeoutMs',
    value: (o) => o.rollCallTimeoutMs,
    holds: (o) => o.downing.stableAfterMs === 0 || o.rollCallTimeoutMs < o.downing.stableAfterMs / 2,
    expectation: (o) =>
      `less than half of downing.stableAfterMs (${o.downing.stableAfterMs}): a strategy must not decide before the roll call has finished`,
  },
]

/** Throws `InvalidOptionError` for the first rule that does not hold. */
export function checkRules(options: ResolvedOptions): void {
  for (const rule of RULES) {
    if (!rule.holds(options))
      throw new InvalidOptionError(rule.path, rule.value(options), rule.expectation(options))
  }
}
