/**
 * Keeps a response behind the calls that its handler has made to the caller's advertised address. Those calls wait for
 * a dial, because only that shows whose address it is. The response would overtake them on the caller's own lane.
 */
import { type Address, addressKey } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { InboundPeers } from './inbound-peers.js'
import { DIAL_LIMITS } from './limits.js'
import type { Peer } from './peer-names.js'

export class CallBacks {
  /** The callers whose responses have waited. Each waits once, because its claim may lead nowhere. */
  private readonly delayed = new WeakSet<Peer>()
  /** The functions that release held responses, each with the association that waits for the dial. */
  private readonly holds = new Map<() => void, Peer>()

  constructor(
    private readonly endpoint: () => MessagingEndpoint,
    private readonly inbound: InboundPeers,
  ) {}

  /** Calls wait for whichever process answers at the address. */
  onDial(address: Address): void {
    const { plane } = this.endpoint()
    const waiting = plane.getAt(addressKey(address))
    if (waiting === undefined || plane.isClosing) return
    for (const caller of this.inbound.claiming(address))
      if (caller.hasSocket && !this.delayed.has(caller)) this.hold(caller, waiting)
  }

  /** Call it after the dialer has handled a transport event. */
  update(): void {
    for (const [release, { ended, uid, gatedUntilMs }] of this.holds)
      if (ended !== undefined || uid !== '' || gatedUntilMs !== undefined) release()
  }

  private hold(caller: Peer, waiting: Peer): void {
    const { plane, closeWatchers } = this.endpoint()
    const resume = caller.client.inbound.responses.pause()
    const release = () => {
      this.holds.delete(release)
      closeWatchers.delete(release)
      plane.clear(timeout)
      resume()
    }
    const timeout = new Deadline(release)
    this.delayed.add(caller)
    this.holds.set(release, waiting)
    closeWatchers.add(release)
    plane.set(timeout, plane.nowMs() + DIAL_LIMITS.callBackMs)
  }
}
