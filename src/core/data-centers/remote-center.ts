/**
 * Keeps contact with one remote data centre. This node follows and monitors one member there, its *source*,
 * chosen by rendezvous hashing to spread the load. If the source is lost, it tries other members a few at a
 * time. The centre becomes unreachable only if none answers in time.
 */

import { type Env, earliest } from '../context/context.js'
import type { Uid, UniqueAddress } from '../model/address.js'
import { mix, ringPosition } from '../model/hash.js'
import type { Delta, Member, MemberEntry } from '../model/model.js'
import { type DataCenter, NO_NEWS } from './model.js'
import { TheirMembers } from './remote-members.js'

const TRIED_AT_ONCE = 4

/** One round of the search for a source: a dial, a handshake and an answer between continents. */
const ROUND_MS = 1500
/** One round while the centre is not reachable. A silent link takes seconds to be redialled. */
const LOST_ROUND_MS = 10_000

/** A centre becomes unreachable after two rounds without a source. */
const UNREACHABLE_AFTER_MS = 2 * ROUND_MS

/** How long to search for a centre that peers announced but that has never answered. */
const RUMOUR_MS = 60_000

const HINTS_MAX = 16

interface Search {
  sinceMs: number
  roundEndsMs: number
  /** The number of candidates tried so far. */
  count: number
  tried: readonly UniqueAddress[]
  /**
   * The previous source. It is dialled in every round, since it is usually still there when a partition
   * heals.
   */
  readonly last: UniqueAddress | undefined
}

export class OtherCenter {
  /** The centre can be dropped: all its members left, or it never answered. */
  isOver = false
  private readonly members: TheirMembers
  /** Possible contacts in the centre, oldest first. */
  private readonly hints = new Map<Uid, UniqueAddress>()
  private source: UniqueAddress | undefined
  /** The member that replaces the source as soon as it answers. */
  private better: UniqueAddress | undefined
  /** Undefined while there is a source. */
  private search: Search | undefined
  private told: DataCenter['reachability'] | undefined
  private shown: DataCenter | undefined

  constructor(
    private readonly env: Env,
    readonly name: string,
  ) {
    this.members = new TheirMembers(name)
    this.lose()
  }

  /** The centre as users see it; the same object until it changes. Undefined until it has answered. */
  get view(): DataCenter | undefined {
    if (this.told === undefined) return undefined
    const { all } = this.members
    const isLost = this.told === 'unreachable'
    this.shown ??= {
      name: this.name,
      reachability: this.told,
      members: isLost ? all.map((member) => ({ ...member, reachability: 'unreachable' })) : all,
    }
    return this.shown
  }

  /** The source's entry, which peers can use as a contact. */
  get heard(): MemberEntry | undefined {
    return this.source && this.members.entryOf(this.source.uid)
  }

  /** Returns the nodes to watch and follow. */
  wanted(): readonly UniqueAddress[] {
    const { source, better, search } = this
    return [source, better, search?.last, ...(search?.tried ?? [])].filter((one) => one !== undefined)
  }

  /** Whether `uid` is in the last known member list. */
  knows(uid: Uid): boolean {
    return this.members.get(uid) !== undefined
  }

  /** Adds a possible contact to the search. Returns false if it is already known or not needed. */
  hint({ uid, nodeId, address }: UniqueAddress): boolean {
    const { search, hints } = this
    if (search === undefined || hints.has(uid) || this.members.isGone(uid)) return false
    const node = { uid, nodeId, address }
    hints.set(uid, node)
    for (const oldest of hints.keys()) if (hints.size > HINTS_MAX) hints.delete(oldest)
    search.tried = [node, ...search.tried].slice(0, 2 * TRIED_AT_ONCE)
    return true
  }

  /**
   * Handles a full member list. Its sender becomes the source if it is the first to answer a search, or is
   * the preferred member.
   */
  tookMembers(from: UniqueAddress, delta: Delta): void {
    const isWelcome = this.search !== undefined || [this.source?.uid, this.better?.uid].includes(from.uid)
    if (!isWelcome || this.members.isGone(from.uid)) return
    this.source = from
    this.search = undefined
    this.hints.clear()
    if (this.told !== 'reachable') this.tell('reachable')
    this.take(delta, true)
  }

  tookChanges(from: Uid, delta: Delta): void {
    if (from === this.source?.uid) this.take(delta, false)
  }

  /** Handles a node that is suspected or whose link has closed. */
  missed(uid: Uid): void {
    if (uid === this.source?.uid) this.lose()
  }

  /** Looks for a replacement for a stalled source, which sends no updates. The centre stays reachable. */
  stalled(uid: Uid): void {
    if (uid === this.source?.uid) this.better = this.ranked().find((one) => one.uid !== uid)
  }

  /** Advances the search. Returns false if nothing was due. */
  tick(): boolean {
    const { search, env } = this
    if (search === undefined || env.nowMs < (this.dueMs() as number)) return false
    const forMs = env.nowMs - search.sinceMs
    if (this.told === 'reachable' && env.nowMs >= search.sinceMs + UNREACHABLE_AFTER_MS) this.giveUp()
    this.isOver ||= this.told === undefined && forMs >= RUMOUR_MS
    if (env.nowMs >= search.roundEndsMs) this.tryOthers(search)
    return true
  }

  dueMs(): number | undefined {
    const { search } = this
    if (search === undefined) return undefined
    return earliest(
      search.roundEndsMs,
      this.told === 'reachable' ? search.sinceMs + UNREACHABLE_AFTER_MS : undefined,
    )
  }

  /** Excludes a local pause from the search's timeout. */
  excuse(gapMs: number): void {
    const { search } = this
    if (search !== undefined) search.sinceMs = Math.min(this.env.nowMs, search.sinceMs + gapMs)
  }

  /** Marks the centre unreachable or, if all its members were leaving, as shut down. */
  private giveUp(): void {
    const goes = ({ status }: Member) => status === 'leaving' || status === 'exiting'
    this.isOver = this.members.all.every(goes)
    if (this.isOver) this.take(NO_NEWS, true)
    else this.tell('unreachable')
  }

  private lose(): void {
    const { nowMs } = this.env
    this.search = { sinceMs: nowMs, roundEndsMs: nowMs, count: 0, tried: [], last: this.source }
    this.source = undefined
    this.better = undefined
    this.tryOthers(this.search)
  }

  private tryOthers(search: Search): void {
    const known = this.ranked().filter(({ uid }) => uid !== search.last?.uid && !this.hints.has(uid))
    const all = [...[...this.hints.values()].reverse(), ...known]
    const count = Math.min(TRIED_AT_ONCE, all.length)
    search.tried = Array.from(
      { length: count },
      (_, i) => all[(search.count + i) % all.length] as UniqueAddress,
    )
    search.count += count
    search.roundEndsMs = this.env.nowMs + (this.told === 'reachable' ? ROUND_MS : LOST_ROUND_MS)
  }

  /** Returns the candidates for the source: healthy members first, in an order specific to this node. */
  private ranked(): readonly Member[] {
    const own = ringPosition(this.env.self, 1)
    return this.members.all
      .map((member) => ({
        member,
        rank: (isWell(member) ? 0 : 2 ** 32) + (mix(own ^ ringPosition(member.uid, 0)) >>> 0),
      }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ member }) => member)
  }

  private take(delta: Delta, isWhole: boolean): void {
    const { changed, removed } = this.members.take(delta, isWhole)
    const [best] = this.ranked()
    this.better = best !== undefined && isWell(best) && best.uid !== this.source?.uid ? best : undefined
    if (changed.length + removed.length === 0) return
    this.shown = undefined
    this.env.publish({ type: 'dataCenterChanged', dataCenter: this.name, changed, removed })
  }

  private tell(reachability: DataCenter['reachability']): void {
    this.told = reachability
    this.shown = undefined
    const type = reachability === 'reachable' ? 'dataCenterReachable' : 'dataCenterUnreachable'
    this.env.publish({ type, dataCenter: this.name })
  }
}

function isWell({ status, reachability }: Member): boolean {
  return status === 'up' && reachability === 'reachable'
}
