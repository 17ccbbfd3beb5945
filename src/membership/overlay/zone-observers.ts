/**
 * Extra observers for clusters that span zones, in addition to the zone-unaware rings. Each member gets:
 * - up to three predecessors in its own zone, which detect its failure without cross-zone traffic;
 * - one observer in another zone, if the rings give it none, which detects the loss of its whole zone.
 *
 * Every node derives the same assignment. It applies only if all members have a zone.
 */
import type { Uid } from '../../base/address.js'
import { ringPosition } from '../../base/hash.js'
import type { MemberEntry } from '../model/model.js'
import type { RingTopology } from './rings.js'

const SAME_ZONE_OBSERVERS = 3

/** Limit on a member's extra subjects in other zones. It protects the first member of a new zone. */
const CROSS_ZONE_SUBJECTS_MAX = 32

const NO_UIDS: readonly Uid[] = []

export class ZoneObservers {
  private readonly sameZone = new Map<Uid, readonly Uid[]>()
  private readonly crossZone = new Map<Uid, Uid>()
  private readonly subjects = new Map<Uid, Uid[]>()

  /** `members` must list the members of `topology` in the same order. */
  constructor(members: readonly MemberEntry[], topology: RingTopology) {
    const zones = new Map<string | undefined, Uid[]>()
    for (const { uid, site } of members) append(zones, site?.zone, uid)
    for (const [zone, uids] of zones) {
      this.assignSameZone(uids)
      const isInOtherZone = (slot: number): boolean => members[slot]?.site?.zone !== zone
      const withoutRemoteObserver = uids.filter(
        (uid) => !topology.observersOf(topology.slotOf(uid) as number).some(isInOtherZone),
      )
      if (withoutRemoteObserver.length > 0)
        this.assignCrossZone(
          withoutRemoteObserver,
          topology.uids.filter((_, slot) => isInOtherZone(slot)),
        )
    }
  }

  /** Returns the subject's extra observers in its own zone. */
  sameZoneObserversOf(subject: Uid): readonly Uid[] {
    return this.sameZone.get(subject) ?? NO_UIDS
  }

  observersOf(subject: Uid): readonly Uid[] {
    const crossZone = this.crossZone.get(subject)
    return crossZone === undefined
      ? this.sameZoneObserversOf(subject)
      : [...this.sameZoneObserversOf(subject), crossZone]
  }

  subjectsOf(observer: Uid): readonly Uid[] {
    return this.subjects.get(observer) ?? NO_UIDS
  }

  private assignSameZone(uids: readonly Uid[]): void {
    const ring = uids
      .map((uid) => ({ uid, position: ringPosition(uid, 0) }))
      .sort((a, b) => a.position - b.position)
      .map(({ uid }) => uid)
    const count = Math.min(SAME_ZONE_OBSERVERS, ring.length - 1)
    for (const [at, subject] of ring.entries()) {
      const sameZone = Array.from({ length: count }, (_, i) => ring.at(at - i - 1) as Uid)
      this.sameZone.set(subject, sameZone)
      for (const observer of sameZone) append(this.subjects, observer, subject)
    }
  }

  private assignCrossZone(withoutRemoteObserver: readonly Uid[], others: readonly Uid[]): void {
    const free = [...others]
    for (const subject of withoutRemoteObserver) {
      while (free.length > 0) {
        const at = (ringPosition(subject, 0) >>> 0) % free.length
        const observer = free[at] as Uid
        if (this.subjectsOf(observer).length >= SAME_ZONE_OBSERVERS + CROSS_ZONE_SUBJECTS_MAX)
          free.splice(at, 1)
        else {
          this.crossZone.set(subject, observer)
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
const cache = new WeakMap<readonly MemberEntry[], { topology: RingTopology; observers: ZoneObservers }>()

export function zoneObserversOf(members: readonly MemberEntry[], topology: RingTopology): ZoneObservers {
  let found = cache.get(members)
  if (found?.topology !== topology) {
    found = { topology, observers: new ZoneObservers(members, topology) }
    cache.set(members, found)
  }
  return found.observers
}
