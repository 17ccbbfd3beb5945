/** One incarnation of a simulated node: its machine, its transport and the events it has published. */

import type { Address, Uid } from '../../base/address.js'
import type { EventOf } from '../../cluster/events/events.js'
import type { Driver } from '../../cluster/lifecycle/driver.js'
import { LinkRefs } from '../../cluster/lifecycle/link-refs.js'
import type { ClusterEvent, ClusterState } from '../../membership/model/model.js'
import type { Transport } from '../../transport/transport.js'
import type { NodeClock } from './node-clock.js'
import type { WatchedMachine } from './watched-machine.js'

export class SimNode {
  /** On the node's own clock. */
  readonly startedMs: number
  readonly events: { readonly atMs: number; readonly event: ClusterEvent }[] = []
  /** Undefined while it runs; `crashed`, or why its membership ended. */
  ended: string | undefined
  /** True while the process is paused or its event loop is blocked. */
  frozen = false
  /** The host lost its disk when this incarnation was killed. */
  hasLostDisk = false
  /** The timers that came due while the node was `frozen`. They fire when it resumes. */
  readonly deferred: (() => void)[] = []
  /** Called before each disk write of the node is synced. */
  beforeSync: (() => void) | undefined
  /** Runs the `exit` event of the node's process. */
  atExit: (() => void) | undefined
  driver: Driver | undefined
  readonly links: LinkRefs

  constructor(
    readonly nodeId: string,
    readonly uid: Uid,
    readonly address: Address,
    readonly machine: WatchedMachine,
    readonly transport: Transport,
    readonly clock: NodeClock,
  ) {
    this.links = new LinkRefs(transport)
    this.startedMs = clock.nowMs()
  }

  /** For reports. */
  get label(): string {
    return `${this.nodeId}/${this.uid.slice(-4)}`
  }

  get state(): ClusterState {
    return this.machine.state()
  }

  eventsOf<T extends ClusterEvent['type']>(type: T): EventOf<T>[] {
    return this.events.map(({ event }) => event).filter((event) => event.type === type) as EventOf<T>[]
  }
}
