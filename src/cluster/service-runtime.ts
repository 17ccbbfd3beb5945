/** The interface that a node provides to its services, such as sessions, the directory and units. */

import type { FormationFacts } from '../core/founding/formation-facts.js'
import type { Uid } from '../core/model/address.js'
import type { Affiliation, ReportedDate } from '../core/model/model.js'
import type { Handler } from '../messaging/messaging.js'
import type { Reach } from '../messaging/peers/local-reachability.js'
import type { Logger } from '../options/types.js'
import type { ShellClock } from '../time/clock.js'
import type { ShellEvent } from './events/events.js'
import type { ShutdownHooks } from './lifecycle/shutdown-sequence.js'
import type { Membership } from './membership.js'

export type { Affiliation }

export interface ServiceRuntime {
  /** Its state is available from the `listening` event on. */
  readonly cluster: Membership
  /** Local reachability of peers. If undefined, only the cluster-wide view is available. */
  readonly reach?: Reach
  readonly clock: ShellClock
  /** From 0 to 1. */
  readonly random: () => number
  readonly logger: Logger
  /** Absent where services run without a node that can leave. */
  readonly shutdown?: ShutdownHooks
  /** Absent where services run without a membership machine. */
  readonly formation?: FormationFacts
  publish(event: ShellEvent): void
  affiliationOf?(uid: Uid): Affiliation
  /** The date reported by the member that admitted this node. */
  reportedDate?(): ReportedDate | undefined
  /** Sets the fallback handler of a topic, or removes it if `handler` is undefined. */
  setSubscribers?(topic: string, handler: Handler | undefined): void
}
