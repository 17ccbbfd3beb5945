/**
 * Keeps a client's member list current by long-polling one member, the contact. Switches to another member if
 * the contact fails, leaves or may be on the minority side of a partition.
 */

import type { Uid } from '../../base/address.js'
import { isSkeinError } from '../../base/errors.js'
import type { ShellClock } from '../../base/time/clock.js'
import { sleep } from '../../base/time/delays.js'
import { VIEW, VIEW_TOPIC, type View } from '../../cluster/client-views.js'
import { isInService } from '../../membership/model/serving.js'
import { peerText, textOf } from '../../messaging/failures.js'
import type { Sender } from '../../messaging/messaging.js'
import { decode } from '../../wire/json.js'
import { CLIENT_LIMITS as LIMITS } from './limits.js'

export interface PollerPorts {
  readonly clock: ShellClock
  random(): number
  request(to: Sender, topic: string, version: string, options: { timeoutMs: number }): Promise<Uint8Array>
  /** Starts or stops dialling the configured contact addresses. */
  dialContacts(isWanted: boolean): void
  /** Returns the connected peers. */
  linked(): readonly Sender[]
  /** Called when the view or the contact may have changed. */
  changed(): void
}

export class MemberListPoller {
  view: View = { version: '', isDoubtful: true, members: [] }
  contact: Sender | undefined
  /** Why the most recent failed poll failed. */
  fault: string | undefined
  /**
   * The peers that are being polled. `refresh` replaces the set, so that an older poll can tell it is stale.
   */
  private asking = new Set<Uid>()
  private searchTimer: { cancel(): void } | undefined
  private isStopped = false
  /** True from `refresh` until a member responds. The first member to respond becomes the contact. */
  private isStale = false

  constructor(private readonly ports: PollerPorts) {}

  /** Polls random members until one qualifies as the contact. */
  search(): void {
    if (this.searchTimer !== undefined || this.isStopped) return
    const round = () => {
      this.searchTimer = this.ports.clock.schedule(LIMITS.searchMs, round)
      const up = this.view.members.filter(isInService)
      for (const peer of [...this.sampleUnpolled(this.ports.linked()), ...this.sampleUnpolled(up)])
        this.consider(peer)
    }
    this.ports.dialContacts(true)
    round()
  }

  /** Polls `peer` as a candidate, if a search is in progress. */
  consider(peer: Sender): void {
    if (this.searchTimer === undefined || this.asking.has(peer.uid)) return
    this.startPolling({ ...peer })
  }

  /** Abandons all pending polls, whose responses may be stale, and searches for a contact again. */
  refresh(): void {
    this.asking = new Set()
    this.isStale = true
    // Keep the contact until its new poll fails, so that its loss is reported as usual.
    this.contact &&= { ...this.contact }
    if (this.contact !== undefined) this.startPolling(this.contact)
    this.searchTimer?.cancel()
    this.searchTimer = undefined
    this.search()
  }

  /** `peer` must be a new object: its identity tells this polling loop from an abandoned one. */
  private startPolling(peer: Sender): void {
    const asking = this.asking.add(peer.uid)
    void this.follow(peer).finally(() => asking.delete(peer.uid))
  }

  stop(): void {
    this.isStopped = true
    this.contact = undefined
    this.searchTimer?.cancel()
    this.searchTimer = undefined
  }

  private sampleUnpolled(peers: readonly Sender[]): Sender[] {
    const rest = peers.filter(({ uid }) => !this.asking.has(uid))
    const count = Math.min(LIMITS.askedMax, rest.length)
    return Array.from(
      { length: count },
      () => rest.splice(Math.floor(this.ports.random() * rest.length), 1)[0]!,
    )
  }

  /**
   * Fetches the view of `peer`. If `peer` becomes the contact, long-polls it until it fails or is replaced.
   * Any member that responds is accepted if there is no contact, or after `refresh`. Otherwise only a
   * reliable member replaces the contact, and only during a search.
   */
  private async follow(peer: Sender): Promise<void> {
    try {
      const { asking } = this
      const first = (await this.poll(peer))!
      if (asking !== this.asking) return
      if (
        this.isStopped ||
        (this.contact !== undefined &&
          !this.isStale &&
          (this.searchTimer === undefined || !isReliableContact(first, peer)))
      )
        return
      this.contact = peer
      this.isStale = false
      this.applyView(first, peer)
      while (this.contact === peer) {
        await sleep(this.ports.clock, LIMITS.restMs)
        if (this.contact !== peer) return
        const view = await this.poll(peer, this.view.version)
        if (view !== undefined && this.contact === peer) this.applyView(view, peer)
      }
    } catch (error) {
      const isRefusal = isSkeinError(error) && error.code === 'ERR_SKEIN_NO_HANDLER'
      this.fault = isRefusal ? `${peerText(peer)} is not a member yet` : textOf(error)
      if (this.contact !== peer) return
      this.contact = undefined
      this.search()
      this.ports.changed()
    }
  }

  /** Resolves with undefined if the peer's view still has this version. */
  private async poll(peer: Sender, version = ''): Promise<View | undefined> {
    const bytes = await this.ports.request(peer, VIEW_TOPIC, version, { timeoutMs: LIMITS.silentMs })
    if (bytes.length === 0 && version !== '') return undefined
    const view = decode(VIEW, bytes)
    if (view === undefined) throw new Error(`${peerText(peer)} sent an invalid member list`)
    return view
  }

  private applyView(view: View, from: Sender): void {
    if (view.version !== this.view.version) this.view = view
    if (!isReliableContact(view, from)) this.search()
    else if (this.searchTimer !== undefined) {
      this.searchTimer.cancel()
      this.searchTimer = undefined
      this.ports.dialContacts(false)
    }
    this.ports.changed()
  }
}

/** True if the sender is up or weakly up, and does not report that it may be on a losing side. */
function isReliableContact({ isDoubtful, members }: View, { uid }: Sender): boolean {
  return !isDoubtful && members.some((member) => member.uid === uid && isInService(member))
}
