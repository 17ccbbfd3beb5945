/** Checks that nothing waits without a cause. Neither an operation nor a fault that is over is a cause. */
import { type Call, type Condition, describeCall, type History, isOneWay } from './history.js'
import { GROUP, isLedger } from './ledgers.js'
import { PROMPT_MS, type World } from './world.js'

export function checkDelays(world: World): void {
  const { history } = world
  for (const call of history.calls) {
    const { startMs, endMs = startMs, handlings } = call
    const doneMs = isOneWay(call) ? Math.max(endMs, ...handlings.map(({ atMs }) => atMs)) : endMs
    const tookMs = doneMs - awaitedFromMs(call)
    if (
      tookMs > PROMPT_MS + scanMs(world, call) &&
      !history.had(['slow', 'busy'], startMs, doneMs) &&
      !isExempt(history, call, doneMs)
    )
      history.violate('no call takes over 2 s without a fault', `${describeCall(call)} took ${tookMs} ms`)
  }
}

/** An export calls a few shards at a time. */
function scanMs({ plan }: World, { kind }: Call): number {
  // The owner of the singleton also asks the holders of its snapshots, and reads them.
  return kind === 'export' ? (plan.shards + 4) * (2 * plan.latencyMs + plan.diskMs) : 0
}

/** A session keeps its messages while their receiver restarts. */
function awaitedFromMs({ kind, startMs, handlings }: Call): number {
  return kind === 'session' ? Math.max(startMs, handlings.at(-1)?.by.readyMs ?? 0) : startMs
}

/** A member with a wrong clock can lag by the round trip of a comparison, which times out after 10 s. */
export function checkDate({ test, history, originMs }: World, context: { id: string; now(): number }): void {
  const aheadMs = context.now() - originMs - test.nowMs
  if (aheadMs > 0 || aheadMs < -10_000)
    history.violate('entities see the true date', `${context.id} at ${test.nowMs} ms is ${aheadMs} ms ahead`)
}

/** Only a graceful run has no alarm that throws. A step of the date makes an alarm late by itself. */
export function checkAlarmDelay(world: World, ledger: string, lateMs: number): void {
  if (lateMs > PROMPT_MS && world.expectsSilence && !world.has('dateSteps') && !world.has('alarmInStart'))
    world.history.violate(
      'no alarm is over 2 s late without a fault',
      `${ledger} at ${world.test.nowMs} ms, by ${lateMs} ms`,
    )
}

/** Whether the manual lets the call fail or wait, given what happened between its start and `endMs`. */
export function isExempt(history: History, call: Call, endMs: number): boolean {
  const { from, to, kind, target, startMs } = call
  const had = (condition: Condition) => history.had([condition], startMs, endMs)
  if (had('fault') || (had('deployment') && had('slow'))) return true
  if (had('missingVersion') && (isLedger(to) || to === GROUP)) return true
  // These are the application's mistakes, which a graceful run does not make.
  const hasStopped = (stopMs: number | undefined) => stopMs !== undefined && stopMs <= endMs
  // A shutdown waits for the calls of its process only briefly, so slowness can make it abandon them too.
  if ((from.abandonsCalls || had('busy')) && hasStopped(from.stopMs)) return true
  return (
    kind !== 'session' &&
    (call.isMisaddressed === true || (!target?.isDraining && hasStopped(target?.stopMs)))
  )
}
