/**
 * A member whose process was replaced by its restart can say no last word, and of two nodes, or without its referee, the rest would not be
 * enough to remove it: a quick restart would end the cluster. So it counts as having said it where another incarnation answers at its address,
 * and this node heard the old one until shortly before: no strategy can have decided anything in that time that only the old one knew. A refused
 * connection alone is no such proof, since firewalls refuse, too; but it is where the other incarnation asks to be let in from the same host.
 */

import type { Env } from '../context/context.js'
import { type Address, sameAddress, type Uid, type UniqueAddress } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'

/** Of the quiet time; with the time that it takes to miss somebody it is less than half of it. */
const HEARD_WITHIN = 0.25

/** An answer that says nothing comes at once where an address is not called for good. */
const AGAIN_MS = 1000

/** Longer than it takes to miss somebody, however short the quiet time is. */
const DOUBT_MS = 10_000

interface Call {
  readonly sinceMs: number
  isRefused: boolean
  isAnswered: boolean
}

export class Restarts {
  private readonly env: Env
  private readonly isWatched: (uid: Uid) => boolean
  private readonly newcomers: () => readonly UniqueAddress[]
  /** Members that are silent, and since when this node knows. */
  private readonly silentSinceMs = new Map<Uid, number>()
  /** After a standstill of this process, or a long silence of theirs: whoever is not missed until then has been heard since. */
  private readonly doubtedUntilMs = new Map<Uid, number>()
  /** The same for all, after a standstill before this node knew any. */
  private allDoubtedUntilMs = Number.NEGATIVE_INFINITY
  private readonly proven = new Set<Uid>()
  /** Replaced members whose address is being called, to see who answers there; and whether it has refused since. */
  private readonly called = new Map<Uid, Call>()

  /** `newcomers`: those that have asked here to be let in, and wait. */
  constructor(env: Env, isWatched: (uid: Uid) => boolean, newcomers: () => readonly UniqueAddress[]) {
    this.env = env
    this.isWatched = isWatched
    this.newcomers = newcomers
  }

  suspicion(uid: Uid, suspected: boolean): void {
    if (suspected) {
      if (!this.silentSinceMs.has(uid)) this.silentSinceMs.set(uid, this.heardMs(uid))
      this.doubtedUntilMs.delete(uid)
      return
    }
    // What ends a long silence may have been said before it, by a process that has removed this node and died since.
    if (this.isLongSilent(uid)) this.doubt(uid)
    this.silentSinceMs.delete(uid)
  }

  private doubt(uid: Uid): void {
    const { nowMs } = this.env
    for (const [known, untilMs] of this.doubtedUntilMs)
      if (untilMs <= nowMs) this.doubtedUntilMs.delete(known)
    this.doubtedUntilMs.set(uid, Math.max(nowMs + DOUBT_MS, this.doubtedUntilMs.get(uid) ?? 0))
  }

  /** Somebody else answers where `expected` was. */
  answered(expected: Uid, actual: UniqueAddress): void {
    const { state } = this.env
    const known = state.living(expected)
    if (known === undefined || known.nodeId !== actual.nodeId || !sameAddress(known.address, actual.address))
      return
    if (this.wasHeard(expected)) this.proven.add(expected)
  }

  /** Of a call by this node: `gone` without a refusal means that another incarnation has answered. */
  probed(uid: Uid, outcome: 'alive' | 'gone' | 'unknown'): void {
    const call = this.called.get(uid)
    if (call === undefined) return
    call.isAnswered = true
    if (outcome === 'gone' && (!call.isRefused || this.hasSuccessor(uid))) this.proven.add(uid)
  }

  private hasSuccessor(uid: Uid): boolean {
    const member = this.env.state.living(uid)
    return this.newcomers().some(
      ({ nodeId, address }) => nodeId === member?.nodeId && address.host === member.address.host,
    )
  }

  refused(address: Address): void {
    for (const [uid, call] of this.called) {
      const member = this.env.state.living(uid)
      if (member !== undefined && sameAddress(member.address, address)) call.isRefused = true
    }
  }

  /** Of a member that is not missed. */
  private heardMs(uid: Uid): number {
    const { nowMs } = this.env
    return nowMs < (this.doubtedUntilMs.get(uid) ?? this.allDoubtedUntilMs) ? Number.NEGATIVE_INFINITY : nowMs
  }

  private wasHeard(uid: Uid): boolean {
    return this.isWatched(uid) && !this.isLongSilent(uid)
  }

  private isLongSilent(uid: Uid): boolean {
    const { nowMs, settings } = this.env
    const silentMs = nowMs - (this.silentSinceMs.get(uid) ?? this.heardMs(uid))
    return silentMs >= HEARD_WITHIN * settings.downing.stableAfterMs
  }

  /** The younger one may have called here first: then nobody has asked who is at its address. */
  private call({ uid, address }: MemberEntry): void {
    const { nowMs } = this.env
    const last = this.called.get(uid)
    const isOpen = last !== undefined && (!last.isAnswered || nowMs < last.sinceMs + AGAIN_MS)
    if (isOpen || !this.wasHeard(uid)) return
    this.called.set(uid, { sinceMs: nowMs, isRefused: false, isAnswered: false })
    this.env.emit({ type: 'probe', uid, address })
  }

  /** This process stood still: whom it has heard last says nothing any more, and a restarted referee may have founded a cluster since. */
  forget(): void {
    this.proven.clear()
    this.env.agreement.forgetRestarts()
    const untilMs = this.env.nowMs + Math.max(DOUBT_MS, this.env.settings.downing.stableAfterMs)
    this.doubtedUntilMs.clear()
    if (!this.env.isMember) this.allDoubtedUntilMs = untilMs
    for (const { uid } of this.env.living()) this.doubtedUntilMs.set(uid, untilMs)
    for (const uid of this.silentSinceMs.keys()) this.silentSinceMs.set(uid, Number.NEGATIVE_INFINITY)
  }

  /** This node is in, and first asked for that at `askedMs`. A welcome that took long may be as old, and tell of members that have died since. */
  welcomed(askedMs: number): void {
    if (this.env.nowMs - askedMs >= HEARD_WITHIN * this.env.settings.downing.stableAfterMs) this.forget()
    // Whoever was marked before this node came has never been heard here.
    for (const { uid, status } of this.env.count('down') > 0 ? this.env.living() : [])
      if (status === 'down') this.silentSinceMs.set(uid, Number.NEGATIVE_INFINITY)
  }

  settle(): void {
    const { state } = this.env
    if (this.env.count('down') > 0)
      for (const member of this.env.living())
        if (this.isReplaced(member) && this.env.agreement.counts(member) && !this.proven.has(member.uid))
          this.call(member)
    for (const uid of this.called.keys()) if (state.living(uid) === undefined) this.called.delete(uid)
    for (const uid of this.silentSinceMs.keys())
      if (state.living(uid) === undefined) this.silentSinceMs.delete(uid)
    for (const uid of this.proven) {
      const member = state.living(uid)
      if (member === undefined) this.proven.delete(uid)
      else if (this.isReplaced(member)) {
        this.env.agreement.noteRestart(uid)
        this.proven.delete(uid)
      }
    }
  }

  /** Also of whoever was marked by an order, and is back before its last word has come. */
  private isReplaced({ uid, status, downReason }: MemberEntry): boolean {
    return status === 'down' && (downReason === 'replaced' || this.hasSuccessor(uid))
  }
}
