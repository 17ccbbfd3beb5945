/**
 * Steps 2 and 3: a killed process stays a member until the strategy has waited; then it comes back as a new
 * incarnation.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { wallClockMs } from '../../../../cli/agent-lines.js'
import { type DemoContext, WAIT } from '../context.js'
import type { DemoAgent } from '../demo-agent.js'
import { emitted, must, seenByAll } from '../observed.js'
import { mustRun, round } from './form.js'

/** Allows for clock differences between processes and for timer rounding. */
const CLOCK_SLACK_MS = 25

/** Refused connections reveal the crash at once, but removal must wait for the downing strategy. */
export async function kill(ctx: DemoContext): Promise<void> {
  const { fleet, report, summary, stableAfterMs } = ctx
  const victim = lastAgent(ctx)
  const { uid } = victim
  const killedMs = wallClockMs()
  victim.signal('SIGKILL')
  report.note(`SIGKILL to ${victim.name}, pid ${victim.pid}`)
  await victim.exited
  const others = fleet.alive
  const unreachable = await seenByAll(fleet, others, 'unreachable', uid, killedMs, WAIT.detectMs)
  summary.detectKillMs = round(unreachable.lastMs - killedMs)
  report.note(
    `${victim.name} is unreachable everywhere after ${summary.detectKillMs} ms; it is still a member`,
  )
  await mustStillBeMember(ctx, others, uid, unreachable.firstMs)
  const downed = await seenByAll(fleet, others, 'memberDowned', uid, killedMs, stableAfterMs + WAIT.removeMs)
  // Counted from the kill: a busy agent stamps `unreachable` later than its strategy starts to wait.
  const waitedMs = downed.firstMs - killedMs
  must(
    waitedMs >= stableAfterMs - CLOCK_SLACK_MS,
    `${victim.name} was down after ${waitedMs} ms, before ${stableAfterMs}`,
  )
  const removed = await seenByAll(fleet, others, 'memberRemoved', uid, killedMs, WAIT.removeMs)
  await seenByAll(fleet, others, 'quarantined', uid, killedMs, WAIT.removeMs)
  summary.removeMs = round(removed.lastMs - killedMs)
  await mustBeQuarantined(others, uid)
  const { detectKillMs, removeMs } = summary
  report.passed(`down ${round(waitedMs)} ms after the kill, removed, its uid quarantined`, {
    detectKillMs,
    removeMs,
  })
}

/** Polls until shortly before the strategy may decide. */
async function mustStillBeMember(
  ctx: DemoContext,
  others: readonly DemoAgent[],
  uid: string,
  sinceMs: number,
): Promise<void> {
  const untilMs = sinceMs + ctx.stableAfterMs * 0.75
  let polls = 0
  do {
    for (const agent of others) {
      const member = (await agent.state()).members.find((m) => m.uid === uid)
      must(
        member?.status === 'up',
        `${agent.name} sees it as ${member?.status ?? 'not a member'} before stableAfterMs`,
      )
      must(member?.reachability === 'unreachable', `${agent.name} sees it as ${member?.reachability}`)
    }
    polls += 1
    await sleep(ctx.stableAfterMs / 8)
  } while (wallClockMs() < untilMs)
  ctx.report.note(
    `checked ${polls} times for ${Math.round(wallClockMs() - sinceMs)} ms: up and unreachable everywhere`,
  )
}

/** Checks that every other node has removed the member as downed, and quarantined it. */
async function mustBeQuarantined(others: readonly DemoAgent[], uid: string): Promise<void> {
  for (const agent of others) {
    const state = await agent.state()
    must(!state.members.some((m) => m.uid === uid), `${agent.name} still has it as a member`)
    must(
      state.quarantined.some((q) => q.uid === uid && q.reason === 'removedAfterDown'),
      `${agent.name} has not quarantined it`,
    )
    const [removal] = agent.events('memberRemoved').filter((line) => line.member.uid === uid)
    must(removal?.cause === 'downed', `${agent.name} removed it as ${removal?.cause}`)
  }
}

/** Restarts the killed node with the same nodeId on another port. */
export async function rejoin(ctx: DemoContext): Promise<void> {
  const { fleet, report, summary } = ctx
  const former = lastAgent(ctx)
  const agent = fleet.start(former.name, former.nodeId, ctx.takePort())
  report.note(`${former.nodeId} starts again, on port ${agent.port} instead of ${former.port}`)
  await fleet.until(`${agent.name} listens`, WAIT.rejoinMs, () => agent.started !== undefined || !agent.alive)
  mustRun(agent)
  const listeningMs = agent.started!.at
  const up = await seenByAll(fleet, fleet.alive, 'memberUp', agent.uid, listeningMs, WAIT.rejoinMs)
  must(agent.uid > former.uid, 'the new incarnation is not higher than the old one')
  for (const observer of fleet.alive) {
    const incarnations = (await observer.state()).members.filter((m) => m.nodeId === former.nodeId)
    must(
      incarnations.length === 1 &&
        incarnations[0]!.uid === agent.uid &&
        incarnations[0]!.address.port === agent.port,
      `${observer.name} does not see ${former.nodeId} once, at its new address`,
    )
    must(
      emitted(observer, ['memberUp'], listeningMs, former.uid).length === 0,
      `${observer.name} saw the old one come up`,
    )
  }
  summary.rejoinMs = round(up.lastMs - listeningMs)
  const { rejoinMs } = summary
  report.passed(`up everywhere as incarnation ${agent.uid}, ${rejoinMs} ms after it started listening`, {
    rejoinMs,
  })
}

/** Returns the last agent, which is a seed only in a cluster of three. */
function lastAgent(ctx: DemoContext): DemoAgent {
  return ctx.fleet.named(`n${ctx.nodes}`)
}
