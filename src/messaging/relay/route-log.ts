/** Logs changes of the route to a peer. The user and system lanes share it, so each change is logged once. */
import type { Uid } from '../../base/address.js'
import type { Logger } from '../../base/options/types.js'
import { peerText } from '../failures.js'
import type { Sender } from '../types.js'

function withAdvice(problem: string, hasLagged: boolean): string {
  return hasLagged
    ? `the event loop of this node lags, which may be why ${problem}. Check the CPU first, and then the network between the two`
    : `${problem}. Check the network between the two: routes, firewalls, network policies`
}

export class RouteLog {
  /** The last problem that was logged for each peer, and the monitors that still see a problem. */
  private readonly logged = new Map<Uid, { problem: 'relayed' | 'cutOff'; readonly monitors: Set<object> }>()

  constructor(private readonly logger: Logger) {}

  relayed(monitor: object, peer: Sender, via: string, hasLagged: boolean): void {
    if (!this.recordProblem(monitor, peer.uid, 'relayed')) return
    this.logger.warn(
      { peer, via },
      withAdvice(
        `${peerText(peer)} and this node do not reach each other, though ${via} reaches both. Messages are relayed until the link recovers, and routers prefer others`,
        hasLagged,
      ),
    )
  }

  cutOff(monitor: object, peer: Sender, hasLagged: boolean): void {
    if (!this.recordProblem(monitor, peer.uid, 'cutOff')) return
    this.logger.warn(
      { peer },
      withAdvice(
        `${peerText(peer)} responds to other members but not to this node, and no member can relay (messaging.relay is off). Requests to it are refused, and routers skip it`,
        hasLagged,
      ),
    )
  }

  direct(monitor: object, peer: Sender): void {
    if (this.forget(monitor, peer.uid))
      this.logger.info({ peer }, `${peerText(peer)} is reached directly again`)
  }

  /** Withdraws a monitor's report without logging. Returns true if it was the last one. */
  forget(monitor: object, uid: Uid): boolean {
    const known = this.logged.get(uid)
    return known?.monitors.delete(monitor) === true && known.monitors.size === 0 && this.logged.delete(uid)
  }

  /** Returns true if the problem differs from the one last logged for the peer. */
  private recordProblem(monitor: object, uid: Uid, problem: 'relayed' | 'cutOff'): boolean {
    const known = this.logged.get(uid)
    this.logged.set(uid, { problem, monitors: (known?.monitors ?? new Set()).add(monitor) })
    return known?.problem !== problem
  }
}
