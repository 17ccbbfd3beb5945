/**
 * Per-incarnation state: the link, session and dial numbers, and quarantine. At most `pairsMax` inactive
 * records are retained. Evicting one restarts its numbers, but keeps its quarantine and `wasEverLinked`.
 */
import { type Address, formatAddress, type Uid } from '../../base/address.js'
import { UidHistory } from '../data/uid-history.js'
import { CONTROL_LINK_LIMITS, TRANSPORT_LIMITS } from '../limits.js'
import type { QuarantineReason } from '../transport.js'
import type { Connection } from './connection.js'
import type { Counters } from './counters.js'
import type { Watch } from './watch.js'

/** Dial numbers are 32 bits wide and saturate. */
export const DIAL_MAX = 0xffff_ffff

/** The latest removed members keep their records, because their last connections may still be closing. */
export const REMOVED_PEERS_KEPT = 32

export class PeerRecord {
  link: Connection | undefined
  /** Advertised address of the last link. */
  address: Address | undefined
  /** The key of `address`, unless that is only the peer's claim. See `PlaneContext.isClaim`. */
  addressKey: string | undefined
  session = 0
  /** Highest dial number known for the pair. */
  dialMax = 0
  watch: Watch | undefined
  /** A `disconnect` is pending. The link closes once neither end watches the other. */
  unwanted = false
  /** The peer was removed from the cluster. The record is dropped once it is inactive. */
  isObsolete = false
  loopAgeMs = 0
  rttMs = Number.NaN
  /** The times of `EchoAges`. */
  echoedAtMs = Number.NEGATIVE_INFINITY
  runSinceMs = Number.NEGATIVE_INFINITY
  answeredAtMs = Number.NEGATIVE_INFINITY

  constructor(
    readonly uid: Uid,
    private readonly wasLinkedBeforeEviction = false,
  ) {}

  /** Whether this peer has ever been linked. */
  get wasEverLinked(): boolean {
    return this.session > 0 || this.wasLinkedBeforeEviction
  }

  noteDial(dial: number): void {
    this.dialMax = Math.max(this.dialMax, Math.min(dial, DIAL_MAX))
  }
}

/** The dial number to use after `dialMax`. */
export function nextDial(dialMax: number): number {
  return Math.min(dialMax + 1, DIAL_MAX)
}

export class PeerTable {
  /** Safety: the last echo to any evicted peer. A witness must not take such a peer for silent. */
  forgottenAnswerAtMs = Number.NEGATIVE_INFINITY
  private readonly peers = new Map<Uid, PeerRecord>()
  /** Peers that are neither linked nor watched, oldest first. Only these are evicted. */
  private readonly inactive = new Map<Uid, PeerRecord>()
  private readonly linkedByAddress = new Map<string, PeerRecord>()
  private readonly quarantined = new Map<Uid, QuarantineReason>()
  /** Evicted peers that had a link. In a large cluster, most of them are still members. */
  private readonly onceLinked = new UidHistory(CONTROL_LINK_LIMITS.onceLinkedMax)
  private readonly recentlyRemoved: Uid[] = []

  constructor(private readonly counters: Counters) {}

  get(uid: Uid): PeerRecord | undefined {
    return this.peers.get(uid)
  }

  ensure(uid: Uid): PeerRecord {
    const known = this.peers.get(uid)
    if (known !== undefined) return known
    const peer = new PeerRecord(uid, this.onceLinked.has(uid))
    this.peers.set(uid, peer)
    this.updateInactive(peer)
    return peer
  }

  all(): IterableIterator<PeerRecord> {
    return this.peers.values()
  }

  isLinked(uid: Uid | undefined): boolean {
    return uid !== undefined && this.peers.get(uid)?.link !== undefined
  }

  /** Returns the linked peer that advertises this address. The key comes from `formatAddress`. */
  linkedAt(addressKey: string): PeerRecord | undefined {
    return this.linkedByAddress.get(addressKey)
  }

  setLink(peer: PeerRecord, link: Connection, address: Address, isClaim: boolean): void {
    this.clearAddress(peer)
    peer.link = link
    peer.address = address
    peer.session += 1
    link.session = peer.session
    peer.addressKey = isClaim ? undefined : formatAddress(address)
    if (peer.addressKey !== undefined) this.linkedByAddress.set(peer.addressKey, peer)
    this.updateInactive(peer)
  }

  clearLink(peer: PeerRecord): void {
    peer.link = undefined
    peer.unwanted = false
    this.clearAddress(peer)
    this.updateInactive(peer)
  }

  setWatch(peer: PeerRecord, watch: Watch | undefined): void {
    peer.watch = watch
    this.updateInactive(peer)
  }

  /**
   * Frees the record of a removed member after `REMOVED_PEERS_KEPT` more removals. A quarantine stays. The C++
   * control plane needs no such hint, because it frees idle records when its table is full (`ForgetIdlePairs`).
   */
  noteRemoved(uid: Uid): void {
    if (!this.peers.has(uid) || this.recentlyRemoved.push(uid) <= REMOVED_PEERS_KEPT) return
    const oldest = this.peers.get(this.recentlyRemoved.shift()!)
    if (oldest === undefined) return
    oldest.isObsolete = true
    this.updateInactive(oldest)
  }

  quarantine(uid: Uid, reason: QuarantineReason): void {
    if (this.quarantined.has(uid)) return
    this.quarantined.set(uid, reason)
    if (this.quarantined.size <= TRANSPORT_LIMITS.quarantinedMax) return
    const oldest = this.quarantined.keys().next().value!
    this.quarantined.delete(oldest)
    this.counters.quarantinedForgotten += 1
  }

  quarantineReason(uid: Uid): QuarantineReason | undefined {
    return this.quarantined.get(uid)
  }

  private clearAddress(peer: PeerRecord): void {
    const key = peer.addressKey
    if (key !== undefined && this.linkedByAddress.get(key) === peer) this.linkedByAddress.delete(key)
  }

  private updateInactive(peer: PeerRecord): void {
    this.inactive.delete(peer.uid)
    if (peer.link !== undefined || peer.watch !== undefined) return
    if (peer.isObsolete) return this.evict(peer)
    this.inactive.set(peer.uid, peer)
    if (this.inactive.size <= CONTROL_LINK_LIMITS.pairsMax) return
    const oldest = this.inactive.values().next().value!
    this.evict(oldest)
    if (oldest.wasEverLinked) this.onceLinked.add(oldest.uid)
  }

  private evict({ uid, answeredAtMs }: PeerRecord): void {
    this.inactive.delete(uid)
    this.peers.delete(uid)
    this.forgottenAnswerAtMs = Math.max(this.forgottenAnswerAtMs, answeredAtMs)
  }
}
