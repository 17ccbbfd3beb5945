/** What a node gives to whatever stands on it: sessions, the directory, units. */
import type { FormationFacts } from '../core/founding/formation-facts.js'
import type { Uid } from '../core/model/address.js'
import type { Affiliation, ToldDate } from '../core/model/model.js'
import type { Handler } from '../messaging/messaging.js'
import type { Reach } from '../messaging/peers/local-reachability.js'
import type { Logger } from '../options/types.js'
import type { ShellClock } from '../time/clock.js'
import type { ShellEvent } from './events/events.js'
import type { Membership } from './membership.js'

export type { Affiliation }

export interface ServiceRuntime {
  /** Its state can be read from the event `listening` on. */
  readonly cluster: Membership
  /** Undefined where the common view is all there is. */
  readonly reach?: Reach
  readonly clock: ShellClock
  /** From 0 to 1. */
  readonly random: () => number
  readonly logger: Logger
  /** Absent where services run without a membership machine. */
  readonly formation?: FormationFacts
  publish(event: ShellEvent): void
  affiliationOf?(uid: Uid): Affiliation
  /** That of the member which has let this node in. */
  toldDate?(): ToldDate | undefined
  /** What is sent to this topic goes to `handler` while nothing else handles it; undefined ends that. */
  setSubscribers?(topic: string, handler: Handler | undefined): void
}
