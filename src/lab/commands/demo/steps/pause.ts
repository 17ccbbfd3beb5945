/**
 * A quiet period, then step 4: a paused process is unreachable and comes back; its membership never changes.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { wallClockMs } from '../../../../cli/agent-lines.js'
import { BLOCK_MS, type DemoContext, WAIT } from '../context.js'
import { emitted, MEMBERSHIP_CHANGES, must, mustNotHaveEmitted, SUSPICIONS, seenByAll } from '../observed.js'
import { fdsBeyondNode, round } from './form.js'

/** Checks for false positives in a healthy cluster. */
export async function quiet(ctx: DemoContext): Promise<void> {
  const { fleet, report, summary, quietMs } = ctx
  const sinceMs = wallClockMs()
  report.note(`no faults for ${quietMs} ms`)
  await sleep(quietMs)
  const suspicionEvents = fleet.alive.flatMap((agent) => emitted(agent, SUSPICIONS, sinceMs)).length
  summary.quiet = { ms: quietMs, suspicionEvents }
  mustNotHaveEmitted(fleet.alive, SUSPICIONS, sinceMs, 'no member should be suspected')
  // Right after a join, a lane that moves to a Unix socket has two descriptors for a moment.
  const fds = await fdsBeyondNode(fleet.alive)
  if (fds !== null) summary.fdsBeyondNode = Math.min(fds, summary.fdsBeyondNode ?? fds)
  report.passed('no false positives', { quiet: summary.quiet })
}

/** A paused process keeps its connections open, so this measures the failure detector itself. */
export async function pause(ctx: DemoContext): Promise<void> {
  const { fleet, report, summary, stableAfterMs } = ctx
  if (process.platform === 'win32') return report.passed('skipped: Windows has no SIGSTOP', {})
  const paused = fleet.named(`n${ctx.nodes - 1}`)
  const others = fleet.others(paused)
  const stoppedMs = wallClockMs()
  paused.isSuspended = true
  paused.signal('SIGSTOP')
  report.note(`SIGSTOP to ${paused.name}, pid ${paused.pid}`)
  const unreachable = await seenByAll(fleet, others, 'unreachable', paused.uid, stoppedMs, WAIT.detectMs)
  await ctx.showTable()
  const resumedMs = wallClockMs()
  paused.signal('SIGCONT')
  paused.isSuspended = false
  summary.pauseDetectMs = round(unreachable.lastMs - stoppedMs)
  report.note(`unreachable everywhere after ${summary.pauseDetectMs} ms; SIGCONT at once`)
  const reachable = await seenByAll(fleet, others, 'reachable', paused.uid, resumedMs, WAIT.healMs)
  summary.pauseHealMs = round(reachable.lastMs - resumedMs)
  // Wait long enough for a strategy that missed the recovery to decide.
  await sleep(stableAfterMs * 1.25)
  mustNotHaveEmitted(fleet.alive, MEMBERSHIP_CHANGES, stoppedMs, 'no membership should have changed')
  const accused = emitted(paused, ['unreachable'], stoppedMs)
  must(
    accused.length === 0,
    `${paused.name} suspected others after its own pause: ${JSON.stringify(accused[0])}`,
  )
  for (const agent of fleet.alive) {
    const state = await agent.state()
    must(state.unreachable.length === 0, `${agent.name} still sees an unreachable member`)
  }
  const { pauseDetectMs, pauseHealMs } = summary
  report.passed(`reachable everywhere ${pauseHealMs} ms after SIGCONT; no membership changed`, {
    pauseDetectMs,
    pauseHealMs,
  })
}

// Step 5: a blocked event loop is distinguished from a dead process.

/** The native thread keeps sending heartbeats, which carry the event loop lag. */
export async function stall(ctx: DemoContext): Promise<void> {
  const { fleet, report, summary } = ctx
  if (summary.transport !== 'native') {
    const skipped = `the ${summary.transport} transport cannot tell a blocked event loop from a paused process`
    summary.stall = { unreachableEvents: 0, stalledEvents: 0, skipped }
    report.passed(`skipped: ${skipped}`, { stall: summary.stall })
    return
  }
  const blocked = fleet.named('n2')
  const others = fleet.others(blocked)
  const blockedMs = wallClockMs()
  blocked.isSuspended = true
  await blocked.request({ cmd: 'block', ms: BLOCK_MS })
  report.note(`${blocked.name} blocks its event loop for ${BLOCK_MS} ms`)
  await seenByAll(fleet, others, 'stalled', blocked.uid, blockedMs, WAIT.detectMs)
  const recovered = await seenByAll(
    fleet,
    others,
    'recovered',
    blocked.uid,
    blockedMs,
    BLOCK_MS + WAIT.healMs,
  )
  blocked.isSuspended = false
  await blocked.state()
  const counts = others.map((agent) => emitted(agent, ['stalled'], blockedMs, blocked.uid).length)
  const unreachableEvents = others.flatMap((agent) => emitted(agent, ['unreachable'], blockedMs)).length
  summary.stall = { unreachableEvents, stalledEvents: Math.max(...counts) }
  must(unreachableEvents === 0, `a member was unreachable: ${unreachableEvents} events`)
  must(
    counts.every((count) => count === 1),
    `stalled was reported ${counts.join(', ')} times by the others, not once each`,
  )
  must(recovered.firstMs - blockedMs >= BLOCK_MS, 'it was reported as recovered while still blocked')
  mustNotHaveEmitted(fleet.alive, MEMBERSHIP_CHANGES, blockedMs, 'no membership should have changed')
  report.passed('every other node saw it stall once and recover; it was never unreachable', {
    stall: summary.stall,
  })
}
