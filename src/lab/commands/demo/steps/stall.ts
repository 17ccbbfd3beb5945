/** Step 5: a blocked event loop is distinguished from a dead process. */
import { wallClockMs } from '../../../../cli/agent-lines.js'
import { BLOCK_MS, type DemoContext, WAIT } from '../context.js'
import { emitted, MEMBERSHIP_CHANGES, must, mustNotHaveEmitted, seenByAll } from '../observed.js'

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
