/** Replays a timeline of events through the real downing timers, and reports whom they down. */

import { type Check, integer } from '../../base/options/checks.js'
import { decide, decideDownAll } from '../../membership/downing/decide.js'
import { countingRule } from '../../membership/downing/side-quorum.js'
import { type Due, StableAfterTimer } from '../../membership/downing/stable-after.js'
import { decideWhileUnstable, ownTimerMs } from '../../membership/downing/unstable-side.js'
import type { Observation, ObservedAccusation } from '../../membership/model/downing-strategy.js'
import type { MemberStatus } from '../../membership/model/model.js'
import { sparesQuorum, stepRulesOf } from '../../membership/quorum/step-rules.js'
import { counts, isDownable, mayDecide } from '../../membership/state/member-status.js'
import { type Answer, answerOf } from './answer.js'
import { decideQuarantine } from './moment.js'
import {
  accusation,
  enumValue,
  fields,
  given,
  idOf,
  list,
  quarantineNotice,
  readSituation,
  type Situation,
} from './situation.js'

const STATUS_EVENTS: Readonly<Record<string, MemberStatus>> = {
  MemberJoined: 'joining',
  MemberWeaklyUp: 'weaklyUp',
  MemberUp: 'up',
  MemberLeft: 'leaving',
  MemberExited: 'exiting',
  MemberDowned: 'down',
}
const OTHER_EVENTS = [
  'MemberRemoved',
  'UnreachableMember',
  'ReachableMember',
  'ReachabilityChanged',
  'SeenChanged',
  'LeaderChanged',
  'ThisActorSystemQuarantined',
  'tick',
]
/** Also accepts skein's own event names. */
const parseEventType = enumValue([...Object.keys(STATUS_EVENTS), ...OTHER_EVENTS], {
  unreachable: 'UnreachableMember',
  reachable: 'ReachableMember',
  thisNodeQuarantined: 'ThisActorSystemQuarantined',
})

interface TimelineEvent {
  readonly atMs: number
  readonly type: string
  readonly source: Readonly<Record<string, unknown>>
  readonly path: string
}

/** The node's view at the current point of the replay. */
class Replay {
  readonly timing: StableAfterTimer
  private readonly statuses = new Map<string, MemberStatus>()
  private readonly unreachable = new Set<string>()
  /** The members that an earlier answer has downed. The file need not have a `MemberDowned` event for them. */
  readonly downed = new Set<string>()
  private accusations: readonly ObservedAccusation[] = []
  private seenBy: readonly string[] = []
  private leader: string | undefined

  constructor(readonly situation: Situation) {
    this.timing = new StableAfterTimer(situation.strategy)
    this.leader = situation.leader
  }

  /** The members seen so far, with their current statuses. */
  get now(): Situation {
    const members = this.situation.members.flatMap((m) => {
      const status = this.statuses.get(m.uid)
      return status === undefined ? [] : [{ ...m, status }]
    })
    return { ...this.situation, members, leader: this.leader }
  }

  due(nowMs: number): Due | undefined {
    const { self } = this.situation
    return this.timing.due(nowMs, this.statuses.get(self), this.leader === self)
  }

  /** Whether this node leads, and the own timer of an absentee has expired before the strategy is due (Q6). */
  isOwnTimerDue(nowMs: number): boolean {
    const { self, strategy } = this.situation
    if (stepRulesOf({ downing: strategy, aggregation: 'quorum' }) !== 'quorum') return false
    if (this.leader !== self || !mayDecide(this.statuses.get(self))) return false
    const undecided = this.timing.absent.filter(({ uid }) => !this.downed.has(uid))
    return nowMs > (ownTimerMs(this.timing, undecided, strategy.stableAfterMs) ?? Number.POSITIVE_INFINITY)
  }

  observation(nowMs: number): Observation {
    const { self } = this.situation
    const members = this.now.members.map((m) => ({
      ...m,
      reachable: this.isReachable(m.uid) || (m.status !== 'down' && !this.timing.isOverdue(m.uid, nowMs)),
    }))
    return { self, members, accusations: this.accusations, seenBy: new Set(this.seenBy) }
  }

  apply({ type, source, path, atMs }: TimelineEvent): void {
    const member = idOf(this.situation.members)
    const ids = () => list(member)(source['ids'], `${path}.ids`)
    const status = STATUS_EVENTS[type]
    if (status !== undefined) for (const id of ids()) this.statuses.set(id, status)
    else if (type === 'MemberRemoved') for (const id of ids()) this.forget(id)
    else if (type === 'UnreachableMember') for (const id of ids()) this.unreachable.add(id)
    else if (type === 'ReachableMember') for (const id of ids()) this.unreachable.delete(id)
    else if (type === 'LeaderChanged') this.leader = given(source, 'leader', path, member)
    else if (type === 'SeenChanged') this.seenBy = list(member)(source['seenBy'], `${path}.seenBy`)
    else if (type === 'ReachabilityChanged')
      this.accusations = list(accusation(member))(source['unreachableRecords'], `${path}.unreachableRecords`)
    const members = this.now.members.toSorted((a, b) => (a.uid < b.uid ? -1 : 1))
    this.timing.observe(members, ({ uid }) => this.isReachable(uid), atMs)
  }

  private isReachable(uid: string): boolean {
    if (uid === this.situation.self) return true
    return this.statuses.get(uid) !== 'down' && !this.unreachable.has(uid)
  }

  private forget(id: string): void {
    this.statuses.delete(id)
    this.unreachable.delete(id)
    this.downed.delete(id)
  }
}

/** Yields an answer for each tick or quarantine notice that downs a member. `evidence.t` is its time. */
export function* playTimeline(source: Readonly<Record<string, unknown>>, path: string): Generator<Answer> {
  const replay = new Replay(readSituation(source, path))
  for (const event of list(timelineEvent)(source['events'], `${path}.events`)) {
    const answer = step(replay, event)
    if (answer === undefined || answer.down.length === 0) continue
    yield { ...answer, evidence: { t: event.atMs, ...answer.evidence } }
  }
}

function step(replay: Replay, event: TimelineEvent): Answer | undefined {
  if (event.type === 'ThisActorSystemQuarantined') {
    return decideQuarantine(replay.now, quarantineNotice(event.source['remote'], `${event.path}.remote`))
  }
  if (event.type !== 'tick') {
    replay.apply(event)
    return undefined
  }
  const { atMs } = event
  const due = replay.due(atMs)
  if (due === undefined) return replay.isOwnTimerDue(atMs) ? downByOwnTimers(replay, atMs) : undefined
  const observation = replay.observation(atMs)
  const { strategy } = replay.situation
  if (due === 'downAll' && isSpared(replay.situation, observation))
    return downOverdueMembers(replay, observation, atMs)
  const decided = due === 'downAll' ? decideDownAll(observation) : decide(strategy, observation)
  replay.timing.strategyRan(atMs, decided.down.length > 0)
  for (const { uid } of decided.down) replay.downed.add(uid)
  return answerOf(decided, observation)
}

/** Whether the reachable members that `mayCount` are a quorum, and the strategy lets a quorum survive instability. */
function isSpared(
  { strategy }: Situation,
  { members }: Observation,
  mayCount: (uid: string) => boolean = () => true,
): boolean {
  const counted = members.filter(counts)
  const reached = new Set(counted.filter((m) => m.reachable && mayCount(m.uid)).map((m) => m.uid))
  return sparesQuorum(strategy) && countingRule(strategy).isEnough?.(counted, reached) === true
}

/** The leader needs a quorum that it has reached for `stableAfterMs`. */
function downByOwnTimers(replay: Replay, atMs: number): Answer | undefined {
  const observation = replay.observation(atMs)
  const isSteady = (uid: string) => !replay.timing.hasJustReturned(uid, atMs)
  return isSpared(replay.situation, observation, isSteady)
    ? downOverdueMembers(replay, observation, atMs)
    : undefined
}

/** The leader of a quorum downs the members that have been unreachable for over `stableAfterMs`. */
function downOverdueMembers(
  { timing, now, downed }: Replay,
  observation: Observation,
  atMs: number,
): Answer | undefined {
  timing.decided()
  if (now.leader !== now.self) return undefined
  const isOverdue = (uid: string) => atMs > (timing.absentSinceMs(uid) ?? atMs) + now.strategy.stableAfterMs
  const down = observation.members.filter((m) => isDownable(m) && !downed.has(m.uid) && isOverdue(m.uid))
  for (const { uid } of down) downed.add(uid)
  return answerOf(decideWhileUnstable(down), observation)
}

const timelineEvent: Check<TimelineEvent> = (value, path) => {
  const source = fields(value, path)
  return {
    atMs: integer(0, Number.MAX_SAFE_INTEGER)(source['t'], `${path}.t`),
    type: parseEventType(source['type'], `${path}.type`),
    source,
    path,
  }
}
