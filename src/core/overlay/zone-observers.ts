/**
 * Observers that members have for the sake of zones, besides those of the rings, which know nothing of zones and stay as they are. Each member is watched by
 * the three before it in its own zone, which find it dead without a word from abroad; and by one of another zone where the rings give it none, which misses
 * it when its whole zone is gone. Computed alike by everybody, and only where all members have a zone: one that has none may be of a release that computes
 * none of this.
 */
import type { Uid } from '../model/address.js'
import { ringPosition } from '../model/hash.js'
import type { MemberEntry } from '../model/model.js'
import type { Topology } from './rings.js'

const MATES = 3

/** Members of other zones that one member watches besides: the first one of a new zone cannot watch a thousand. */
const ABROAD_MAX = 32

const NOBODY: readonly Uid[] = []

export class ZoneObservers {
  private readonly mates = new Map<Uid, readonly Uid[]>()
  private readonly abroad = new Map<Uid, Uid>()
  private readonly subjects = new Map<Uid, Uid[]>()

  /** `living`: the members of `topology`, in its order. */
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

  /** Who watches it from its own zone. */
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

/** Nodes of one process that know the same members share one. */
const known = new WeakMap<readonly MemberEntry[], { topology: Topology; observers: ZoneObservers }>()

export function zoneObserversOf(living: readonly MemberEntry[], topology: Topology): ZoneObservers {
  let found = known.get(living)
  if (found?.topology !== topology) {
    found = { topology, observers: new ZoneObservers(living, topology) }
    known.set(living, found)
  }
  return found.observers
}
