/** Queries and assertions on the events that the demo's agents have emitted. */

import type { Line } from '../../../cli/agent-lines.js'
import type { Member } from '../../../membership/model/model.js'
import type { DemoAgent, Stamped } from './demo-agent.js'
import { type DemoFleet, StepFailure } from './fleet.js'

/** Events that indicate a suspicion. */
export const SUSPICIONS: readonly Line['type'][] = [
  'unreachable',
  'stalled',
  'linkDegraded',
  'downingDecision',
]

export const MEMBERSHIP_CHANGES: readonly Line['type'][] = [
  'memberJoined',
  'memberWeaklyUp',
  'memberUp',
  'memberLeft',
  'memberExited',
  'memberDowned',
  'memberRemoved',
]

/** The members an event is about. */
function subjects(line: Line): readonly Pick<Member, 'uid'>[] {
  if ('member' in line) return [line.member]
  if ('members' in line) return line.members
  if (line.type === 'quarantined') return [line.node]
  return []
}

/** True when the event names this incarnation, alone or among others. */
export function isAbout(line: Line, uid: string): boolean {
  return subjects(line).some((member) => member.uid === uid)
}

/** Returns the agent's events of these types since `sinceMs`, optionally only those about `uid`. */
export function emitted(
  agent: DemoAgent,
  types: readonly Line['type'][],
  sinceMs: number,
  uid?: string,
): Stamped<Line>[] {
  return agent.lines.filter(
    (line) => line.at >= sinceMs && types.includes(line.type) && (uid === undefined || isAbout(line, uid)),
  )
}

/** When the first and the last of `observers` saw it. */
export interface SeenAt {
  readonly firstMs: number
  readonly lastMs: number
}

/** Waits until every observer has emitted an event of this type about `uid`. */
export async function seenByAll(
  fleet: DemoFleet,
  observers: readonly DemoAgent[],
  type: Line['type'],
  uid: string,
  sinceMs: number,
  timeoutMs: number,
): Promise<SeenAt> {
  const first = (agent: DemoAgent) => emitted(agent, [type], sinceMs, uid)[0]
  const names = observers.map((agent) => agent.name).join(', ')
  await fleet.until(`${type} of ${uid} at ${names}`, timeoutMs, () =>
    observers.every((agent) => first(agent) !== undefined),
  )
  const times = observers.map((agent) => first(agent)!.at)
  return { firstMs: Math.min(...times), lastMs: Math.max(...times) }
}

/** Fails with the first event of these types; `what` says what should have happened instead. */
export function mustNotHaveEmitted(
  agents: readonly DemoAgent[],
  types: readonly Line['type'][],
  sinceMs: number,
  what: string,
): void {
  for (const agent of agents) {
    const [line] = emitted(agent, types, sinceMs)
    if (line !== undefined)
      throw new StepFailure(`${what}, but ${agent.name} reported ${JSON.stringify(line)}`)
  }
}

/** Fails the step unless `holds` is true. `what` describes what happened instead. */
export function must(holds: boolean, what: string): void {
  if (!holds) throw new StepFailure(what)
}
