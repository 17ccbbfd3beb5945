/** Steps 6 and 7: a graceful leave causes no quarantine, and a duplicate nodeId is rejected. */
import { wallClockMs } from '../../../../cli/agent-lines.js'
import { type DemoContext, WAIT } from '../context.js'
import { emitted, must, mustNotHaveEmitted, SUSPICIONS, seenByAll } from '../observed.js'
import { round } from './form.js'

/** What every other node sees of a member that leaves, in this order. */
const LEAVE_EVENTS = ['memberLeft', 'memberExited', 'memberRemoved'] as const

/** Sends SIGTERM, or the `leave` command on Windows, where SIGTERM kills the process. */
export async function leave(ctx: DemoContext): Promise<void> {
  const { fleet, report, summary } = ctx
  const leaver = fleet.named('n2')
  const { uid } = leaver
  const others = fleet.others(leaver)
  const askedMs = wallClockMs()
  const hasSignals = process.platform !== 'win32'
  if (hasSignals) leaver.signal('SIGTERM')
  else await leaver.request({ cmd: 'leave' })
  report.note(hasSignals ? `SIGTERM to ${leaver.name}: it leaves` : `${leaver.name} is asked to leave`)
  const removed = await seenByAll(fleet, others, 'memberRemoved', uid, askedMs, WAIT.exitMs)
  await fleet.until(`${leaver.name} ends`, WAIT.exitMs, () => !leaver.alive)
  must(leaver.exit === 0, `${leaver.name} ended with ${leaver.exit}, not 0`)
  for (const agent of others) {
    const order = emitted(agent, LEAVE_EVENTS, askedMs, uid).map((line) => line.type)
    must(
      order.join() === LEAVE_EVENTS.join(),
      `${agent.name} saw ${order.join(', ')} instead of ${LEAVE_EVENTS.join(', ')}`,
    )
    const [removal] = agent.events('memberRemoved').filter((line) => line.member.uid === uid)
    must(removal?.cause === 'left', `${agent.name} removed it as ${removal?.cause}`)
    const { members, quarantined } = await agent.state()
    must(!members.some((m) => m.uid === uid), `${agent.name} still has it as a member`)
    must(!quarantined.some((q) => q.uid === uid), `${agent.name} has quarantined it`)
  }
  mustNotHaveEmitted(others, ['quarantined', 'memberDowned'], askedMs, 'no node should be quarantined')
  summary.leaveMs = round(removed.lastMs - askedMs)
  report.passed(`leaving, exiting, removed everywhere after ${summary.leaveMs} ms; not quarantined`, {
    leaveMs: summary.leaveMs,
  })
}

/** Simulates a copied configuration. The joiner must be rejected, and the existing member must stay. */
export async function duplicate(ctx: DemoContext): Promise<void> {
  const { fleet, report, summary } = ctx
  const member = fleet.named('n1')
  const members = fleet.alive
  const sinceMs = wallClockMs()
  const copy = fleet.start('copy', member.nodeId, ctx.takePort())
  report.note(`another agent starts as ${member.nodeId}, on port ${copy.port}`)
  await fleet.until('the copy ends', WAIT.exitMs, () => !copy.alive)
  const [failure] = copy.lines.filter((line) => line.type === 'failed')
  const code = failure?.type === 'failed' ? failure.code : 'none'
  await fleet.until('a member reports the rejection', WAIT.closeMs, () =>
    members.some((agent) => emitted(agent, ['joinRejected'], sinceMs).length > 0),
  )
  for (const agent of members) {
    const [rejection] = agent.events('joinRejected').filter((line) => line.at >= sinceMs)
    if (rejection !== undefined) report.note(`${agent.name} refused it: ${rejection.reason}`)
  }
  mustNotHaveEmitted(members, SUSPICIONS, sinceMs, 'no member should be suspected')
  let memberDisturbed = false
  for (const agent of members) {
    const namesakes = (await agent.state()).members.filter((m) => m.nodeId === member.nodeId)
    const [only] = namesakes
    memberDisturbed ||= namesakes.length !== 1 || only?.uid !== member.uid || only.status !== 'up'
    memberDisturbed ||= emitted(agent, ['memberDowned', 'memberRemoved', 'unreachable'], sinceMs).length > 0
  }
  summary.duplicate = { code, memberDisturbed }
  must(code === 'ERR_SKEIN_DUPLICATE_NODE_ID', `the copy ended with ${code}: ${copy.stderr.join('; ')}`)
  must(copy.exit === 1, `the copy ended with ${copy.exit}, not 1`)
  must(!memberDisturbed, `${member.name} was disturbed`)
  report.passed(`the duplicate was rejected with ${code}; ${member.name} is unaffected`, {
    duplicate: summary.duplicate,
  })
}
