/**
 * A hand-built context for testing one component at a time. Nodes are identified by numbers, which order both
 * their uids and their addresses.
 */

import {
  type Address,
  makeUid,
  NO_UID,
  startOf,
  type Uid,
  type UniqueAddress,
} from '../../src/base/address.js'
import { Context } from '../../src/membership/context/context.js'
import { memberView } from '../../src/membership/context/member-view.js'
import type { Effect } from '../../src/membership/model/machine-io.js'
import type { Message } from '../../src/membership/model/messages.js'
import type {
  ClusterEvent,
  Delta,
  Member,
  MemberEntry,
  MemberStatus,
  PresenceEntry,
  Row,
} from '../../src/membership/model/model.js'
import type { MachineSettings } from '../../src/membership/model/settings.js'
import type { MemberChange, ReplicatedState } from '../../src/membership/state/replicated-state.js'
import { settingsOf } from './machines.js'

const STARTED_MS = 1_700_000_000_000

export type Setup = Partial<MachineSettings>

export const uid = (n: number): Uid => makeUid(STARTED_MS + n, 0)
export const numberOf = (of: Uid): number => startOf(of) - STARTED_MS
export const at = (n: number): Address => ({ host: '10.0.0.1', port: n })
/** Incarnation `n`, with the nodeId of `name`, at the address of `place`. */
export const peer = (n: number, name = n, place = name): UniqueAddress => ({
  uid: uid(n),
  nodeId: `n${name}`,
  address: at(place),
})
export const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i)

export function delta(parts: Partial<Delta> = {}): Delta {
  return { members: [], rows: [], presences: [], metadata: [], broadcasts: [], vector: [], ...parts }
}

export function entry(n: number, more: Partial<MemberEntry> = {}): MemberEntry {
  return {
    ...peer(n),
    roles: [],
    appVersion: '',
    status: 'up',
    upNumber: n,
    cause: 'none',
    downReason: 'none',
    origin: uid(2),
    seq: 2,
    ...more,
  }
}

export function presence(n: number, more: Partial<PresenceEntry> = {}): PresenceEntry {
  return {
    uid: uid(n),
    seq: 2,
    rollCall: 0,
    cut: 0,
    reportNumber: 0,
    reportLeader: NO_UID,
    exitConfirmed: false,
    shuttingDown: false,
    floor: NO_UID,
    ...more,
  }
}

/** Summarises an effect as its type (or that of its message or event) and its target. */
export function summarize(effect: Effect): string {
  if (effect.type === 'send') return `${effect.message.type} ${numberOf(effect.to)}`
  if (effect.type === 'publish') return effect.event.type
  if (effect.type === 'terminate') return `terminate ${effect.reason}`
  if ('address' in effect) return `${effect.type} ${effect.address.port}`
  return 'uid' in effect ? `${effect.type} ${numberOf(effect.uid)}` : effect.type
}

export class Scene {
  readonly context: Context
  readonly state: ReplicatedState

  /** Nodes 1 to `count` are up and committed. This node is number 1 unless `setup` says otherwise. */
  constructor(count: number, setup: Setup = {}) {
    this.context = new Context(settingsOf(setup.self ?? peer(1), { seeds: [at(1)], ...setup }))
    this.state = this.context.state
    for (const n of range(1, count)) this.add(n)
    this.state.commit(range(1, count).map(uid))
    if (count > 0) this.state.putPresence(this.state.ownPresence)
    this.setVerdicts([])
  }

  time(nowMs: number): void {
    this.context.nowMs = nowMs
  }

  add(n: number, more: Partial<MemberEntry> = {}): void {
    this.state.addMember(entry(n, more))
    this.updateOverlay()
  }

  admit(n: number, more: Partial<MemberEntry> = {}): void {
    this.add(n, { status: 'joining', upNumber: 0, ...more })
  }

  move(n: number, status: MemberStatus, more: MemberChange = {}): void {
    const reason: MemberChange = status === 'down' ? { downReason: 'operator' } : {}
    this.state.changeMember(uid(n), { status, ...reason, ...more })
    this.updateOverlay()
  }

  remove(n: number, cause: 'downed' | 'left' = 'downed'): void {
    this.move(n, 'removed', { cause })
  }

  forget(n: number): void {
    this.remove(n)
    this.state.raiseFloor(uid(n))
    this.state.forget(uid(n))
  }

  status(n: number): MemberStatus | undefined {
    return this.state.members.get(uid(n))?.status
  }

  /** Merges a presence update from member `n`. */
  setPresence(n: number, change: Partial<PresenceEntry>): void {
    const updated = presence(n, { ...this.state.presences.get(uid(n)), ...change, seq: this.nextSeq(n) })
    this.state.merge(delta({ presences: [updated] }), uid(n))
  }

  /** Makes these members acknowledge the newest epoch, in this node's view. */
  ack(...members: number[]): void {
    const { number, leader } = this.state.newest.startedEpoch
    for (const n of members)
      this.setPresence(n, { reportNumber: number, reportLeader: leader, view: this.context.voters.view() })
  }

  suspects(n: number, subjects: readonly number[], status: Row['status'] = 'unreachable'): void {
    const rows = subjects.map((subject): Row => ({ subject: uid(subject), status, quarantine: 'none' }))
    if (uid(n) === this.context.self) this.state.putRows({ rollCall: 0, rows })
    else
      this.state.merge(
        delta({ rows: [{ observer: uid(n), seq: this.nextSeq(n), rollCall: 0, rows }] }),
        uid(n),
      )
  }

  /** Sets the reachability verdicts. */
  setVerdicts(
    unreachable: readonly number[],
    stalled: readonly number[] = [],
    unconfirmed = unreachable,
  ): void {
    const status = new Map<Uid, Row['status']>(unreachable.map((n) => [uid(n), 'unreachable']))
    for (const n of stalled) status.set(uid(n), 'stalled')
    const confirmed = new Set(
      range(1, 64)
        .filter((n) => !unconfirmed.includes(n))
        .map(uid),
    )
    this.context.verdicts = { status, confirmed, faulty: new Set(), isProvisional: false }
  }

  readonly viewOf = (of: Uid): Member | undefined => {
    const member = this.state.currentMember(of)
    return member && memberView(member, this.context)
  }

  /** Drains the pending effects, as `sent` and `events` also do. */
  effects(): string[] {
    return this.context.takeEffects().map(summarize)
  }

  sent(): Message[] {
    return this.context.takeEffects().flatMap((effect) => (effect.type === 'send' ? effect.message : []))
  }

  events(): ClusterEvent[] {
    return this.context.takeEffects().flatMap((effect) => (effect.type === 'publish' ? effect.event : []))
  }

  /** Makes a function that does `work` at a given time. */
  stepper(work: () => unknown): (nowMs?: number) => Scene {
    return (nowMs = this.context.nowMs) => {
      this.time(nowMs)
      work()
      return this
    }
  }

  private nextSeq(n: number): number {
    return (this.state.vector.get(uid(n)) ?? 1) + 1
  }

  private updateOverlay(): void {
    this.context.overlay.update(this.context.currentMembers().map((m) => m.uid))
  }
}
