/**
 * What many nodes see, counted from their events as they come: a change costs the same among ten members as among a thousand, and no
 * node is ever asked for its state. A view is who is up, and who of all is unreachable.
 */

import type { ShellEvent } from '../../cluster/events/events.js'
import type { Uid } from '../../core/model/address.js'
import { half, mix } from '../../core/model/hash.js'
import type { Member } from '../../core/model/model.js'

/** Two views with the same members have the same digest, however they came about. */
export interface ViewSize {
  readonly up: number
  readonly unreachable: number
  readonly digest: number
  /** The same of those that are up and can be reached. */
  readonly reachedDigest: number
}

/** What the nodes of one process are to see in the end. */
export interface Expectation {
  readonly up: readonly Uid[]
  /** A strategy may have downed them since: that is as good. */
  readonly unreachable: readonly Uid[]
  /** Who may be told unreachable without an error, until the next `begin`: those to whom something is done. */
  readonly excused: readonly Uid[]
}

/** How many nodes saw so many members that can be reached, at one moment. */
export interface SizeSeen {
  readonly atMs: number
  readonly members: number
  readonly nodes: number
}

/** A node was told that this member is unreachable, and nothing had been done to it. Both are nodeIds. */
export interface FalseReport {
  readonly atMs: number
  readonly observer: string
  readonly subject: string
}

/** The same reports, by the member that they were about. */
export interface Suspicion {
  readonly uid: Uid
  readonly nodeId: string
  readonly firstMs: number
  reports: number
}

export interface Observed {
  /** Of every node that agrees with what was expected: since when. */
  readonly agreedMs: readonly number[]
  readonly disagreeing: number
  /** Node-milliseconds with another view than the expected one. */
  readonly disagreedMs: number
  /** Members told unreachable once more after they had come back, by all nodes together. */
  readonly flaps: number
  /** Members told unreachable, by all nodes together, to whom nothing had been done. */
  readonly falseUnreachable: number
  /** The first of them, at most `FALSE_REPORTS_MAX`. */
  readonly falseReports: readonly FalseReport[]
  readonly suspicions: readonly Suspicion[]
  /** Digests of all views that any node had, at most `VIEWS_MAX`. */
  readonly views: readonly number[]
  /** One for each size and `sample`. */
  readonly sizes: readonly SizeSeen[]
}

/** Enough to see who, and when. */
export const FALSE_REPORTS_MAX = 100

/** More distinct views than this are not told apart: by then nobody asks how many exactly. */
export const VIEWS_MAX = 20_000

export const SAMPLE_INTERVAL_MS = 250
/** Of an hour and more, while all agree. */
const SIZES_MAX = 20_000

const UP = 1
const UNREACHABLE = 2
/** Has been unreachable since `begin`. */
const WAS_AWAY = 4

interface Known {
  readonly number: number
  readonly hash: number
}

interface NodeView {
  readonly uid: Uid
  readonly nodeId: string
  /** Flags by number of the member. */
  flags: Uint8Array
  up: number
  unreachable: number
  digest: number
  changedMs: number
  /** Up, and not unreachable. */
  reached: number
  reachedDigest: number
  /** `reachedDigest` as it was last looked at, and since when it is that. */
  settledDigest: number
  reachedChangedMs: number
  agrees: boolean
  /** Of a node that does not agree: since when. */
  disagreesSinceMs: number
}

export class Observer {
  /** Every member that any node here has heard of has a number. */
  private readonly known = new Map<Uid, Known>()
  private readonly nodes = new Map<Uid, NodeView>()
  private readonly changed = new Set<NodeView>()
  private readonly views = new Set<number>()
  private expected: ViewSize | undefined
  private excused: ReadonlySet<Uid> = new Set()
  private sinceMs = 0
  private agreeing = 0
  private disagreedMs = 0
  private flaps = 0
  private falseUnreachable = 0
  private falseReports: FalseReport[] = []
  private readonly suspicions = new Map<Uid, Suspicion>()
  private sizes: SizeSeen[] = []
  private waiting: (() => void)[] = []

  /** Counts afresh. What was expected holds no longer. */
  begin(nowMs: number): void {
    this.expected = undefined
    this.excused = new Set()
    this.sinceMs = nowMs
    this.agreeing = 0
    this.disagreedMs = 0
    this.flaps = 0
    this.falseUnreachable = 0
    this.views.clear()
    this.falseReports = []
    this.suspicions.clear()
    this.sizes = []
    for (const node of this.nodes.values()) {
      node.agrees = false
      node.disagreesSinceMs = nowMs
      node.flags.forEach((flags, number) => {
        node.flags[number] = flags & ~WAS_AWAY
      })
      this.views.add(node.digest)
    }
  }

  /** From now on, and for all that has happened since `begin`: who sees this already has seen it since its last change. */
  expect({ up, unreachable, excused }: Expectation): void {
    const sum = (uids: readonly Uid[], flag: number): number =>
      uids.reduce((digest, uid) => digest ^ mix(hashOf(uid) + flag), 0)
    const digest = (sum(up, UP) ^ sum(unreachable, UNREACHABLE)) >>> 0
    const reachedDigest = (sum(up, UP) ^ sum(unreachable, UP)) >>> 0
    this.expected = { up: up.length, unreachable: unreachable.length, digest, reachedDigest }
    this.excuse(excused)
    this.agreeing = 0
    this.disagreedMs = 0
    for (const node of this.nodes.values()) {
      node.agrees = false
      node.disagreesSinceMs = this.sinceMs
      this.compare(node)
    }
    this.wake()
  }

  /** To these something is about to be done as well. */
  excuse(uids: readonly Uid[]): void {
    this.excused = new Set([...this.excused, ...uids])
  }

  /** An event of the node `observer`. True when its view has to be looked at: `settle` does, once the batch is complete. */
  note(observer: Uid, event: ShellEvent, nowMs: number): boolean {
    if (event.type === 'listening') {
      this.nodes.set(observer, newView(observer, event.self.nodeId, this.sinceMs))
      return false
    }
    const node = this.nodes.get(observer)
    if (node === undefined) return false
    switch (event.type) {
      case 'memberUp':
        this.set(node, event.member.uid, UP, true)
        break
      case 'memberLeft':
      case 'memberExited':
      case 'memberDowned':
        this.set(node, event.member.uid, UP, false)
        break
      case 'memberRemoved':
        this.set(node, event.member.uid, UP, false)
        this.set(node, event.member.uid, UNREACHABLE, false)
        break
      case 'unreachable':
        for (const member of event.members) this.lose(node, member, nowMs)
        break
      case 'reachable':
        for (const { uid } of event.members) this.set(node, uid, UNREACHABLE, false)
        break
      case 'closed':
      case 'rejoining':
        this.forget(node)
        break
      default:
        return false
    }
    this.changed.add(node)
    return true
  }

  settle(nowMs: number): void {
    for (const node of this.changed) {
      if (!this.nodes.has(node.uid)) continue
      node.changedMs = nowMs
      if (node.reachedDigest !== node.settledDigest) node.reachedChangedMs = nowMs
      node.settledDigest = node.reachedDigest
      if (this.views.size < VIEWS_MAX) this.views.add(node.digest)
      if (this.expected !== undefined) this.compare(node)
    }
    this.changed.clear()
    this.wake()
  }

  /** Keeps for how many nodes the cluster has which size now. */
  sample(nowMs: number): void {
    const nodesOf = new Map<number, number>()
    for (const { reached } of this.nodes.values()) nodesOf.set(reached, (nodesOf.get(reached) ?? 0) + 1)
    for (const [members, nodes] of nodesOf)
      if (this.sizes.length < SIZES_MAX) this.sizes.push({ atMs: nowMs, members, nodes })
  }

  /** Resolves as soon as every node here sees what is expected. */
  agreed(): Promise<void> {
    return new Promise((resolve) => {
      this.waiting.push(resolve)
      this.wake()
    })
  }

  /** How many nodes there are, and how many of them see what is expected. */
  share(): { readonly nodes: number; readonly agreeing: number } {
    return { nodes: this.nodes.size, agreeing: this.agreeing }
  }

  observed(nowMs: number): Observed {
    const agreedMs: number[] = []
    let disagreedMs = this.disagreedMs
    for (const node of this.nodes.values()) {
      if (node.agrees) agreedMs.push(this.changedMsOf(node))
      else disagreedMs += nowMs - node.disagreesSinceMs
    }
    return {
      agreedMs,
      disagreeing: this.nodes.size - agreedMs.length,
      disagreedMs,
      flaps: this.flaps,
      falseUnreachable: this.falseUnreachable,
      falseReports: this.falseReports,
      suspicions: [...this.suspicions.values()],
      views: [...this.views],
      sizes: this.sizes,
    }
  }

  private lose(node: NodeView, { uid, nodeId }: Member, atMs: number): void {
    this.set(node, uid, UNREACHABLE, true)
    const { number } = this.knownAs(uid)
    if ((node.flags[number]! & WAS_AWAY) !== 0) this.flaps += 1
    node.flags[number] = node.flags[number]! | WAS_AWAY
    if (this.excused.has(uid)) return
    this.falseUnreachable += 1
    const suspicion = this.suspicions.get(uid) ?? { uid, nodeId, firstMs: atMs, reports: 0 }
    this.suspicions.set(uid, suspicion)
    suspicion.reports += 1
    if (this.falseReports.length < FALSE_REPORTS_MAX)
      this.falseReports.push({ atMs, observer: node.nodeId, subject: nodeId })
  }

  private set(node: NodeView, member: Uid, flag: typeof UP | typeof UNREACHABLE, on: boolean): void {
    const { number, hash } = this.knownAs(member)
    if (number >= node.flags.length) {
      const grown = new Uint8Array(Math.max(64, 2 * number))
      grown.set(node.flags)
      node.flags = grown
    }
    const was = node.flags[number]!
    if (((was & flag) !== 0) === on) return
    node.flags[number] = was ^ flag
    node.digest = (node.digest ^ mix(hash + flag)) >>> 0
    if (isReached(was) !== isReached(was ^ flag)) {
      node.reached += isReached(was) ? -1 : 1
      node.reachedDigest = (node.reachedDigest ^ mix(hash + UP)) >>> 0
    }
    const change = on ? 1 : -1
    if (flag === UP) node.up += change
    else node.unreachable += change
  }

  private knownAs(member: Uid): Known {
    const known = this.known.get(member)
    if (known !== undefined) return known
    const next = { number: this.known.size, hash: hashOf(member) }
    this.known.set(member, next)
    return next
  }

  private compare(node: NodeView): void {
    const { up, unreachable, digest, reachedDigest } = this.expected!
    const agrees =
      unreachable > 0
        ? node.reachedDigest === reachedDigest
        : node.up === up && node.unreachable === 0 && node.digest === digest
    if (agrees === node.agrees) return
    node.agrees = agrees
    this.agreeing += agrees ? 1 : -1
    if (agrees) this.disagreedMs += this.changedMsOf(node) - node.disagreesSinceMs
    else node.disagreesSinceMs = node.changedMs
  }

  /** Where some are to be missed, their downing changes nothing that counts. */
  private changedMsOf(node: NodeView): number {
    return Math.max(this.expected!.unreachable > 0 ? node.reachedChangedMs : node.changedMs, this.sinceMs)
  }

  /** Its own view of its end is nobody's concern. */
  private forget(node: NodeView): void {
    this.nodes.delete(node.uid)
    if (node.agrees) this.agreeing -= 1
  }

  private wake(): void {
    if (this.expected === undefined || this.agreeing < this.nodes.size) return
    for (const resolve of this.waiting.splice(0)) resolve()
  }
}

function newView(uid: Uid, nodeId: string, disagreesSinceMs: number): NodeView {
  const empty = { flags: new Uint8Array(), up: 0, unreachable: 0, digest: 0, changedMs: 0 }
  const reached = { reached: 0, reachedDigest: 0, settledDigest: 0, reachedChangedMs: 0 }
  return { uid, nodeId, ...empty, ...reached, agrees: false, disagreesSinceMs }
}

function isReached(flags: number): boolean {
  return (flags & (UP | UNREACHABLE)) === UP
}

function hashOf(uid: Uid): number {
  return mix(half(uid, 0) ^ mix(half(uid, 8)))
}
