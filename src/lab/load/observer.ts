/**
 * Tracks the membership views of many nodes from their events. A view is the set of up members and the set of
 * unreachable ones. An event takes constant time per member that it names, so observing hardly disturbs a
 * large test. A view's digest is the XOR of its members' hashes, so each change updates it in place.
 * `host.ts` runs one instance per process. It is unrelated to a heartbeat observer.
 */

import type { Uid } from '../../base/address.js'
import { half, mix } from '../../base/hash.js'
import type { ShellEvent } from '../../cluster/events/events.js'
import type { Member } from '../../membership/model/model.js'

/** Summarises a view. Digests do not depend on the order of changes. */
type ViewSize = Readonly<Pick<NodeView, 'up' | 'unreachable' | 'digest' | 'reachedDigest'>>

/** The view that the nodes of one process should converge to. */
export interface Expectation {
  readonly up: readonly Uid[]
  /** These members may also have been downed or removed. */
  readonly unreachable: readonly Uid[]
  /** Fault targets. Until the next `begin`, reporting them as unreachable is not a false positive. */
  readonly excused: readonly Uid[]
}

/** At `atMs`, this many `nodes` saw this many reachable `members`. */
export interface SizeSeen {
  readonly atMs: number
  readonly members: number
  readonly nodes: number
}

/** An `unreachable` event about a healthy member. `observer` and `subject` are node ids. */
export interface FalseReport {
  readonly atMs: number
  readonly observer: string
  readonly subject: string
}

/** The false reports about one member. */
export interface Suspicion {
  readonly uid: Uid
  readonly nodeId: string
  readonly firstMs: number
  reports: number
}

/** When local nodes reported fault targets as unreachable. */
export interface Detections {
  readonly nodeIds: readonly string[]
  readonly firstMs: number
  readonly lastMs: number
}

export interface Observed {
  readonly detections?: Detections | undefined
  /** When each converged node reached the expected view. */
  readonly agreedMs: readonly number[]
  readonly disagreeing: number
  /** Node-milliseconds spent with a view other than the expected one. */
  readonly disagreedMs: number
  /** Repeated `unreachable` events about a member that had recovered, summed over all nodes. */
  readonly flaps: number
  /** The first `FALSE_REPORTS_MAX` `unreachable` events about healthy members. */
  readonly falseReports: readonly FalseReport[]
  readonly suspicions: readonly Suspicion[]
  /** Digests of all views that any node had, at most `VIEWS_MAX`. */
  readonly views: readonly number[]
  /** One entry per sample and distinct size. */
  readonly sizes: readonly SizeSeen[]
}

export const FALSE_REPORTS_MAX = 100

/** Bounds memory use. Further distinct views are not counted. */
export const VIEWS_MAX = 20_000

export const SAMPLE_INTERVAL_MS = 250
/** Enough for over an hour of a converged cluster. */
const SIZES_MAX = 20_000

const UP = 1
const UNREACHABLE = 2
/** Has been unreachable since `begin`. */
const WAS_UNREACHABLE = 4

interface MemberEntry {
  readonly number: number
  readonly hash: number
}

interface NodeView {
  readonly uid: Uid
  readonly nodeId: string
  /** Indexed by member number. */
  flags: Uint8Array
  up: number
  unreachable: number
  digest: number
  changedMs: number
  /** The number of members that are up and reachable. */
  reached: number
  /** Their digest. */
  reachedDigest: number
  /** The value of `reachedDigest` at the last evaluation. */
  settledDigest: number
  reachedChangedMs: number
  agrees: boolean
  /** When the node last left the expected view. */
  disagreesSinceMs: number
}

export class Observer {
  /** When the view of any local node last changed. */
  lastChangeMs = 0
  /** Assigns a number to each member that any local node has seen. */
  private readonly memberEntries = new Map<Uid, MemberEntry>()
  private readonly nodes = new Map<Uid, NodeView>()
  private readonly changed = new Set<NodeView>()
  private readonly views = new Set<number>()
  private expected: ViewSize | undefined
  private excused: ReadonlySet<Uid> = new Set()
  private sinceMs = 0
  private agreeing = 0
  private disagreedMs = 0
  private flaps = 0
  private falseReports: FalseReport[] = []
  private readonly suspicions = new Map<Uid, Suspicion>()
  private detected: { nodeIds: Set<string>; firstMs: number; lastMs: number } | undefined
  private sizes: SizeSeen[] = []
  private waiting: (() => void)[] = []

  /** Resets the measurements and the expected view. */
  begin(nowMs: number): void {
    this.expected = undefined
    this.excused = new Set()
    this.sinceMs = nowMs
    this.agreeing = 0
    this.disagreedMs = 0
    this.flaps = 0
    this.views.clear()
    this.falseReports = []
    this.suspicions.clear()
    this.detected = undefined
    this.sizes = []
    for (const node of this.nodes.values()) {
      node.agrees = false
      node.disagreesSinceMs = nowMs
      node.flags.forEach((flags, number) => {
        node.flags[number] = flags & ~WAS_UNREACHABLE
      })
      this.views.add(node.digest)
    }
  }

  /** Sets the expected view. A node that already has it counts as converged since its last change. */
  expect({ up, unreachable, excused }: Expectation): void {
    const digestOf = (uids: readonly Uid[], flag: number): number =>
      uids.reduce((digest, uid) => digest ^ mix(hashOf(uid) + flag), 0)
    const digest = (digestOf(up, UP) ^ digestOf(unreachable, UNREACHABLE)) >>> 0
    const reachedDigest = (digestOf(up, UP) ^ digestOf(unreachable, UP)) >>> 0
    this.expected = { up: up.length, unreachable: unreachable.length, digest, reachedDigest }
    this.excuse(excused)
    this.agreeing = 0
    this.disagreedMs = 0
    for (const node of this.nodes.values()) {
      node.agrees = false
      node.disagreesSinceMs = this.sinceMs
      this.compareWithExpected(node)
    }
    this.resolveIfAllAgree()
  }

  /** Adds fault targets. */
  excuse(uids: readonly Uid[]): void {
    this.excused = new Set([...this.excused, ...uids])
  }

  /** Records an event of `observer`. If it returns true, call `settle` at the end of the batch. */
  note(observer: Uid, event: ShellEvent, nowMs: number): boolean {
    if (event.type === 'listening') {
      this.nodes.set(observer, newView(observer, event.self.nodeId, this.sinceMs))
      return false
    }
    const node = this.nodes.get(observer)
    if (node === undefined) return false
    switch (event.type) {
      case 'memberUp':
        this.setFlag(node, event.member.uid, UP, true)
        break
      case 'memberLeft':
      case 'memberExited':
      case 'memberDowned':
        this.setFlag(node, event.member.uid, UP, false)
        break
      case 'memberRemoved':
        this.setFlag(node, event.member.uid, UP, false)
        this.setFlag(node, event.member.uid, UNREACHABLE, false)
        break
      case 'unreachable':
        for (const member of event.members) this.markUnreachable(node, member, nowMs)
        break
      case 'reachable':
        for (const { uid } of event.members) this.setFlag(node, uid, UNREACHABLE, false)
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

  /** Compares the views that changed in this batch of events with the expected one. */
  settle(nowMs: number): void {
    for (const node of this.changed) {
      if (!this.nodes.has(node.uid)) continue
      this.lastChangeMs = node.changedMs = nowMs
      if (node.reachedDigest !== node.settledDigest) node.reachedChangedMs = nowMs
      node.settledDigest = node.reachedDigest
      if (this.views.size < VIEWS_MAX) this.views.add(node.digest)
      if (this.expected !== undefined) this.compareWithExpected(node)
    }
    this.changed.clear()
    this.resolveIfAllAgree()
  }

  /** Records how many nodes currently see each cluster size. */
  sample(nowMs: number): void {
    const nodesOf = new Map<number, number>()
    for (const { reached } of this.nodes.values()) nodesOf.set(reached, (nodesOf.get(reached) ?? 0) + 1)
    for (const [members, nodes] of nodesOf)
      if (this.sizes.length < SIZES_MAX) this.sizes.push({ atMs: nowMs, members, nodes })
  }

  /** Resolves once every local node has the expected view. */
  agreed(): Promise<void> {
    return new Promise((resolve) => {
      this.waiting.push(resolve)
      this.resolveIfAllAgree()
    })
  }

  /** Counts the local nodes, and those with the expected view. */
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
      detections: this.detected && { ...this.detected, nodeIds: [...this.detected.nodeIds] },
      agreedMs,
      disagreeing: this.nodes.size - agreedMs.length,
      disagreedMs,
      flaps: this.flaps,
      falseReports: this.falseReports,
      suspicions: [...this.suspicions.values()],
      views: [...this.views],
      sizes: this.sizes,
    }
  }

  private markUnreachable(node: NodeView, { uid, nodeId }: Member, atMs: number): void {
    this.setFlag(node, uid, UNREACHABLE, true)
    const { number } = this.entryOf(uid)
    if ((node.flags[number]! & WAS_UNREACHABLE) !== 0) this.flaps += 1
    node.flags[number] = node.flags[number]! | WAS_UNREACHABLE
    if (this.excused.has(uid)) {
      this.detected ??= { nodeIds: new Set(), firstMs: atMs, lastMs: atMs }
      this.detected.nodeIds.add(nodeId)
      this.detected.lastMs = atMs
      return
    }
    const suspicion = this.suspicions.get(uid) ?? { uid, nodeId, firstMs: atMs, reports: 0 }
    this.suspicions.set(uid, suspicion)
    suspicion.reports += 1
    if (this.falseReports.length < FALSE_REPORTS_MAX)
      this.falseReports.push({ atMs, observer: node.nodeId, subject: nodeId })
  }

  private setFlag(node: NodeView, member: Uid, flag: typeof UP | typeof UNREACHABLE, on: boolean): void {
    const { number, hash } = this.entryOf(member)
    if (number >= node.flags.length) {
      const grown = new Uint8Array(Math.max(64, 2 * number))
      grown.set(node.flags)
      node.flags = grown
    }
    const was = node.flags[number]!
    if (((was & flag) !== 0) === on) return
    node.flags[number] = was ^ flag
    node.digest = (node.digest ^ mix(hash + flag)) >>> 0
    if (isUpAndReachable(was) !== isUpAndReachable(was ^ flag)) {
      node.reached += isUpAndReachable(was) ? -1 : 1
      node.reachedDigest = (node.reachedDigest ^ mix(hash + UP)) >>> 0
    }
    const change = on ? 1 : -1
    if (flag === UP) node.up += change
    else node.unreachable += change
  }

  private entryOf(member: Uid): MemberEntry {
    const known = this.memberEntries.get(member)
    if (known !== undefined) return known
    const next = { number: this.memberEntries.size, hash: hashOf(member) }
    this.memberEntries.set(member, next)
    return next
  }

  private compareWithExpected(node: NodeView): void {
    const { up, unreachable, digest, reachedDigest } = this.expected!
    // A member that is expected to fail may be unreachable, down or removed, so only the others are compared.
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

  /**
   * Returns when the view last changed. Downing a member that is expected to fail does not count as a change.
   */
  private changedMsOf(node: NodeView): number {
    return Math.max(this.expected!.unreachable > 0 ? node.reachedChangedMs : node.changedMs, this.sinceMs)
  }

  /** Stops tracking a node that has closed or is rejoining. */
  private forget(node: NodeView): void {
    this.nodes.delete(node.uid)
    if (node.agrees) this.agreeing -= 1
  }

  private resolveIfAllAgree(): void {
    if (this.expected === undefined || this.agreeing < this.nodes.size) return
    for (const resolve of this.waiting.splice(0)) resolve()
  }
}

function newView(uid: Uid, nodeId: string, disagreesSinceMs: number): NodeView {
  const empty = { flags: new Uint8Array(), up: 0, unreachable: 0, digest: 0, changedMs: 0 }
  const reached = { reached: 0, reachedDigest: 0, settledDigest: 0, reachedChangedMs: 0 }
  return { uid, nodeId, ...empty, ...reached, agrees: false, disagreesSinceMs }
}

function isUpAndReachable(flags: number): boolean {
  return (flags & (UP | UNREACHABLE)) === UP
}

function hashOf(uid: Uid): number {
  return mix(half(uid, 0) ^ mix(half(uid, 8)))
}
