/**
 * The observer graph of one member set, built from the overlay's rings (see `overlay.ts`). Members are
 * identified by slot: their index in uid order. Instances are immutable and shared.
 */

import type { Uid } from '../../base/address.js'
import { ringPosition } from '../../base/hash.js'
import type { UidIndex } from '../collections/uid-index.js'

export class RingTopology {
  private readonly uidIndex: UidIndex
  /** The number of subjects per observer. */
  readonly degree: number
  /** The `degree` subjects of each observer, concatenated. */
  private readonly subjects: Int32Array
  /** The observers of each subject, concatenated. Those of member `i` begin at `starts[i]`. */
  private readonly observers: Int32Array
  private readonly starts: Int32Array
  private readonly observerLists: Int32Array[]
  private cachedDistances: { readonly root: number; readonly distances: Int32Array } | undefined

  constructor(uidIndex: UidIndex, ringCount: number) {
    this.uidIndex = uidIndex
    const { uids } = uidIndex
    const isMesh = uids.length <= ringCount + 1
    this.degree = isMesh ? Math.max(0, uids.length - 1) : ringCount
    this.subjects = isMesh ? fullMesh(uids.length) : successors(uids, ringCount)
    this.starts = new Int32Array(uids.length + 1)
    this.observers = new Int32Array(this.subjects.length)
    this.observerLists = new Array(uids.length)
    this.invert()
  }

  /** Sorted. */
  get uids(): readonly Uid[] {
    return this.uidIndex.uids
  }

  slotOf(uid: Uid): number | undefined {
    return this.uidIndex.slotOf(uid)
  }

  /** Returns the observer's subjects, in ring order. */
  subjectsOf(observer: number): Int32Array {
    return this.subjects.subarray(observer * this.degree, (observer + 1) * this.degree)
  }

  subjectOn(observer: number, ring: number): number {
    return this.subjects[observer * this.degree + ring] as number
  }

  /** Returns the subject's observers, in uid order. */
  observersOf(subject: number): Int32Array {
    this.observerLists[subject] ??= this.observers.subarray(this.starts[subject], this.starts[subject + 1])
    return this.observerLists[subject]
  }

  /** Returns for each member the number of steps from observer to subject that lead to `root`. */
  distancesTo(root: number): Int32Array {
    if (this.cachedDistances?.root === root) return this.cachedDistances.distances
    const { starts, observers } = this
    const distances = new Int32Array(this.uids.length).fill(-1)
    distances[root] = 0
    // A breadth-first search. The first ring alone connects all members.
    const queue = [root]
    for (const subject of queue)
      for (let edge = starts[subject]!; edge < starts[subject + 1]!; edge++) {
        const observer = observers[edge]!
        if (distances[observer]! >= 0) continue
        distances[observer] = distances[subject]! + 1
        queue.push(observer)
      }
    this.cachedDistances = { root, distances }
    return distances
  }

  private invert(): void {
    const { subjects, starts, observers, degree } = this
    for (const subject of subjects) starts[subject + 1]! += 1
    for (let i = 1; i < starts.length; i++) starts[i]! += starts[i - 1]!
    const next = starts.slice()
    for (let edge = 0; edge < subjects.length; edge++) {
      const subject = subjects[edge]!
      observers[next[subject]!] = Math.floor(edge / degree)
      next[subject]! += 1
    }
  }
}

function fullMesh(count: number): Int32Array {
  const all = Array.from({ length: count }, (_, i) => i)
  return Int32Array.from(all.flatMap((observer) => all.filter((subject) => subject !== observer)))
}

/** Returns each member's successor on each ring, skipping those already chosen on an earlier ring. */
function successors(uids: readonly Uid[], ringCount: number): Int32Array {
  const count = uids.length
  const chosen = new Int32Array(count * ringCount)
  for (let ring = 0; ring < ringCount; ring++) {
    const order = ringOrder(uids, ring)
    for (let at = 0; at < count; at++) {
      const first = order[at]! * ringCount
      let step = at
      do step = step + 1 === count ? 0 : step + 1
      while (isAmong(chosen, first, first + ring, order[step]!))
      chosen[first + ring] = order[step]!
    }
  }
  return chosen
}

function isAmong(slots: Int32Array, from: number, to: number, slot: number): boolean {
  for (let i = from; i < to; i++) if (slots[i] === slot) return true
  return false
}

/** Returns all slots in the order of their positions on one ring. The lower uid wins a tie. */
function ringOrder(uids: readonly Uid[], ring: number): Int32Array {
  // Pack position and slot into one number, so that the native sort needs no comparator.
  const count = uids.length
  const keys = new Float64Array(count)
  for (let slot = 0; slot < count; slot++) keys[slot] = ringPosition(uids[slot]!, ring) * count + slot
  keys.sort()
  const order = new Int32Array(count)
  for (let at = 0; at < count; at++) order[at] = keys[at]! - Math.floor(keys[at]! / count) * count
  return order
}
