/**
 * Extra observers for clusters that span zones, in addition to the zone-unaware rings. Each member gets:
 * - its three predecessors in its own zone, which detect its failure without cross-zone traffic;
 * - one observer in another zone, if the rings give it none, which detects the loss of its whole zone.
 *
 * Every node derives the same assignment. It applies only if all members have a zone, because a member
 * without one may run a release that lacks this feature.
 */
import type { Uid } from '../model/address.js'
import { ringPosition } from '../model/hash.js'
import type { MemberEntry } from '../model/model.js'
import type { Topology } from './rings.js'

const MATES = 3

/** Limit on a member's extra subjects in other zones. It protects the first member of a new zone. */
const ABROAD_MAX = 32

const NOBODY: readonly Uid[] = []

export class ZoneObservers {
  private readonly mates = new Map<Uid, readonly Uid[]>()
  private readonly abroad = new Map<Uid, Uid>()
  private readonly subjects = new Map<Uid, Uid[]>()

  /** `living` must list the members of `topology` in the same order. */
  constructor(living: readonly MemberEntry[], topology: Topology) {
    const zones = new Map<string | undefined, Uid[]>()
    for (const { uid, site } of living) append(zones, site?.zone, uid)
    for (const [zone, uids] of zones) {
      this.linkMates(uids)
      const isAbroad = (place: number): boolean => living[place]?.site?.zone !== zone
      const unseen = uids.filter(
        (uid) => !topology.observersOf(topology.placeOf(uid) as number).some(isAbroad),
      )
      if (unseen.length > 0)
        this.linkAbroad(
          unseen,
          topology.uids.filter((_, place) => isAbroad(place)),
        )
    }
  }

  /** Returns the subject's extra observers in its own zone. */
  matesOf(subject: Uid): readonly Uid[] {
    return this.mates.get(subject) ?? NOBODY
  }

  observersOf(subject: Uid): readonly Uid[] {
    const abroad = this.abroad.get(subject)
    return abroad === undefined ? this.matesOf(subject) : [...this.matesOf(subject), abroad]
  }

  subjectsOf(observer: Uid): readonly Uid[] {
    return this.subjects.get(observer) ?? NOBODY
  }

  private linkMates(uids: readonly Uid[]): void {
    const ring = uids
      .map((uid) => ({ uid, position: ringPosition(uid, 0) }))
      .sort((a, b) => a.position - b.position)
      .map(({ uid }) => uid)
    const count = Math.min(MATES, ring.length - 1)
    for (const [at, subject] of ring.entries()) {
      const mates = Array.from({ length: count }, (_, i) => ring.at(at - i - 1) as Uid)
      this.mates.set(subject, mates)
      for (const mate of mates) append(this.subjects, mate, subject)
    }
  }

  private linkAbroad(unseen: readonly Uid[], others: readonly Uid[]): void {
    const free = [...others]
    for (const subject of unseen) {
      while (free.length > 0) {
        const at = (ringPosition(subject, 0) >>> 0) % free.length
        const observer = free[at] as Uid
        if (this.subjectsOf(observer).length >= MATES + ABROAD_MAX) free.splice(at, 1)
        else {
          this.abroad.set(subject, observer)
          append(this.subjects, observer, subject)
          break
        }
      }
    }
  }
}

function append<Key>(lists: Map<Key, Uid[]>, key: Key, uid: Uid): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [uid])
  else list.push(uid)
}

/** Cache shared by the nodes of one process that know the same members. */
const known = new WeakMap<readonly MemberEntry[], { topology: Topology; observers: ZoneObservers }>()

export function zoneObserversOf(living: readonly MemberEntry[], topology: Topology): ZoneObservers {
  let found = known.get(living)
  if (found?.topology !== topology) {
    found = { topology, observers: new ZoneObservers(living, topology) }
    known.set(living, found)
  }
  return found.observers
}
