/**
 * The rings of one set of members, and who watches whom on them: numbers only, members named by their place in the order of
 * uids. Immutable, so that all who ask about the same members share one.
 */

import type { Roster } from '../collections/uid-index.js'
import type { Uid } from '../model/address.js'
import { ringPosition } from '../model/hash.js'

export class Topology {
  private readonly roster: Roster
  /** How many each member watches. */
  readonly degree: number
  /** For each member the `degree` members that it watches, one after the other. */
  private readonly subjects: Int32Array
  /** Who watches each member, one after the other; those of member `i` begin at `starts[i]`. */
  private readonly observers: Int32Array
  private readonly starts: Int32Array

  constructor(roster: Roster, ringCount: number) {
    this.roster = roster
    const { uids } = roster
    const isMesh = uids.length <= ringCount + 1
    this.degree = isMesh ? Math.max(0, uids.length - 1) : ringCount
    this.subjects = isMesh ? everybodyElse(uids.length) : successors(uids, ringCount)
    this.starts = new Int32Array(uids.length + 1)
    this.observers = new Int32Array(this.subjects.length)
    this.invert()
  }

  /** Ordered. */
  get uids(): readonly Uid[] {
    return this.roster.uids
  }

  placeOf(uid: Uid): number | undefined {
    return this.roster.placeOf(uid)
  }

  /** Whom `observer` watches, in the order of the rings. */
  subjectsOf(observer: number): Int32Array {
    return this.subjects.subarray(observer * this.degree, (observer + 1) * this.degree)
  }

  subjectOn(observer: number, ring: number): number {
    return this.subjects[observer * this.degree + ring] as number
  }

  /** Ordered by uid. */
  observersOf(subject: number): Int32Array {
    return this.observers.subarray(this.starts[subject], this.starts[subject + 1])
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

function everybodyElse(count: number): Int32Array {
  const all = Array.from({ length: count }, (_, i) => i)
  return Int32Array.from(all.flatMap((observer) => all.filter((subject) => subject !== observer)))
}

/** Each member's successor on each ring, walking past those that it has already. */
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

function isAmong(places: Int32Array, from: number, to: number, place: number): boolean {
  for (let i = from; i < to; i++) if (places[i] === place) return true
  return false
}

/** Places of all members in the order of their positions on one ring; at one position the lower uid comes first. */
function ringOrder(uids: readonly Uid[], ring: number): Int32Array {
  // Position and place in one number: both fit, and numbers are sorted without a comparison in JavaScript.
  const count = uids.length
  const keys = new Float64Array(count)
  for (let place = 0; place < count; place++) keys[place] = ringPosition(uids[place]!, ring) * count + place
  keys.sort()
  const order = new Int32Array(count)
  for (let at = 0; at < count; at++) order[at] = keys[at]! - Math.floor(keys[at]! / count) * count
  return order
}
