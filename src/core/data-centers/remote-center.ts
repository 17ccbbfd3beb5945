/**
 * One other centre, as this node keeps in touch with it. It follows one member there, its *source*, and watches that one like a member of its own. Each node
 * chooses by a hash, so that all members there have about as many followers. The loss of the source says nothing of the centre: others are tried, a few at
 * a time, and only when none of them answers is the centre unreachable.
 */

import { type Env, earliest } from '../context/context.js'
import type { Uid, UniqueAddress } from '../model/address.js'
import { mix, ringPosition } from '../model/hash.js'
import type { Delta, Member, MemberEntry } from '../model/model.js'
import { type DataCenter, NO_NEWS } from './model.js'
import { TheirMembers } from './remote-members.js'

const TRIED_AT_ONCE = 4

/** For a dial, a handshake and an answer across an ocean. Longer in a centre that is lost: a link that is silent takes seconds to be dialled anew. */
const ROUND_MS = 1500
const LOST_ROUND_MS = 10_000

const UNREACHABLE_AFTER_MS = 2 * ROUND_MS

/** A centre that others have told of, and that has never answered. */
const RUMOUR_MS = 60_000

const HINTS_MAX = 16

interface Search {
  sinceMs: number
  roundEndsMs: number
  /** How many have been tried. */
  count: number
  tried: readonly UniqueAddress[]
  /** It is called throughout: most often a cut is over, and the same one is there. */
  readonly last: UniqueAddress | undefined
}

export class OtherCenter {
  /** Nobody is left there, or has ever been. */
  isOver = false
  private readonly members: TheirMembers
  /** Nodes that may be there, the latest last. */
  private readonly hints = new Map<Uid, UniqueAddress>()
  private source: UniqueAddress | undefined
  /** Who is to be the source instead. */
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

  /** Undefined until it has answered; the same object until it changes. */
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

  /** The member there that this node hears; by it others can find the centre. */
  get heard(): MemberEntry | undefined {
    return this.source && this.members.entryOf(this.source.uid)
  }

  /** Whom this node is to watch and to follow. */
  wanted(): readonly UniqueAddress[] {
    const { source, better, search } = this
    return [source, better, search?.last, ...(search?.tried ?? [])].filter((one) => one !== undefined)
  }

  /** It was a member there when this node last heard. */
  knows(uid: Uid): boolean {
    return this.members.get(uid) !== undefined
  }

  /** False: it is known already, or not needed. */
  hint({ uid, nodeId, address }: UniqueAddress): boolean {
    const { search, hints } = this
    if (search === undefined || hints.has(uid) || this.members.isGone(uid)) return false
    const node = { uid, nodeId, address }
    hints.set(uid, node)
    for (const oldest of hints.keys()) if (hints.size > HINTS_MAX) hints.delete(oldest)
    search.tried = [node, ...search.tried].slice(0, 2 * TRIED_AT_ONCE)
    return true
  }

  /** The first one that answers a search is the source from then on; else the better one. */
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

  /** It is silent, or its link has closed. */
  missed(uid: Uid): void {
    if (uid === this.source?.uid) this.lose()
  }

  /** A source whose loop stands still tells no news, and its centre is there all the same. */
  stalled(uid: Uid): void {
    if (uid === this.source?.uid) this.better = this.ranked().find((one) => one.uid !== uid)
  }

  /** False: nothing was due. */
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

  /** Time that was not ours is not time in which nobody answered. */
  excuse(gapMs: number): void {
    const { search } = this
    if (search !== undefined) search.sinceMs = Math.min(this.env.nowMs, search.sinceMs + gapMs)
  }

  /** Where all were on their way out, the silence is their end. */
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

  /** Those that are well first, in an order of this node's own. */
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
