/** The interface that a node provides to its services, such as sessions, the directory and units. */

import type { Uid } from '../base/address.js'
import type { Logger } from '../base/options/types.js'
import type { ShellClock } from '../base/time/clock.js'
import type { FormationFacts } from '../membership/founding/formation-facts.js'
import type { Affiliation, ClusterState, Member, ReportedDate } from '../membership/model/model.js'
import type { SizeThresholds } from '../membership/model/size-thresholds.js'
import type { Payload } from '../messaging/bytes.js'
import type { Interceptors } from '../messaging/dispatch/interceptors.js'
import type { FlowControl } from '../messaging/flow/flow-control.js'
import { MESSAGING_LIMITS } from '../messaging/limits.js'
import type {
  Handler,
  MessageStream,
  Peer,
  RequestOptions,
  SendOptions,
  StreamHandler,
  StreamOptions,
} from '../messaging/messaging.js'
import type { CallMeter } from '../messaging/metering/call-meter.js'
import type { Reach } from '../messaging/peers/local-reachability.js'
import type { ListenOptions } from '../messaging/registration.js'
import type { RouterPorts } from '../messaging/routing/ports.js'
import type { ShutdownHooks } from '../messaging/shutdown/shutdown-sequence.js'
import type { EventOf, ShellEvent, ShellEventType } from './events/events.js'
import type { WitnessLinks } from './lifecycle/witness-links.js'

export type { Affiliation }

/** For a request whose answer counts however late it is. It fails when the member or its connection is lost. */
export const NO_DEADLINE = { timeoutMs: MESSAGING_LIMITS.timeoutMsMax } as const

/** One incarnation of a member. */
export interface Recipient {
  readonly uid: Uid
}

/** The part of `Membership` that services use. Each member behaves as it is documented there. */
export interface ServiceCluster {
  readonly self: Member
  /** Available from the `listening` event on. */
  readonly state: ClusterState
  readonly closed: Promise<unknown>
  on<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): void
  on<T extends ShellEventType>(
    type: T,
    listener: (event: EventOf<T>) => void,
    options: ListenOptions,
  ): () => void
  once<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): void
  off<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): void
  handle(topic: string, handler: Handler, options?: ListenOptions): () => void
  handleStream(topic: string, handler: StreamHandler): void
  send(to: Recipient, topic: string, bytes: Payload, options?: SendOptions): boolean
  peer(to: Recipient): Pick<Peer, 'drain'>
  request(to: Recipient, topic: string, bytes: Payload, options?: RequestOptions): Promise<Uint8Array>
  stream(
    to: Recipient,
    topic: string,
    source: AsyncIterable<Payload> | undefined,
    options?: StreamOptions,
  ): MessageStream
}

export interface ServiceRuntime {
  readonly cluster: ServiceCluster
  /** Local reachability of peers. */
  readonly reach: Reach
  readonly meter?: CallMeter
  readonly interceptors?: Pick<Interceptors, 'isOn' | 'storedContext'>
  readonly flow: FlowControl
  /** The option `lendBytes`, for subscribers. */
  readonly lendsBytes?: boolean | undefined
  /** The signal for `context.draining`. */
  readonly draining?: (() => AbortSignal) | undefined
  readonly clock: ShellClock
  /** From 0 to 1. */
  readonly random: () => number
  readonly logger: Logger
  readonly shutdown: ShutdownHooks
  readonly formation: FormationFacts
  /** Only the simulator sets them. */
  readonly sizes?: SizeThresholds | undefined
  /** The host's wall clock, in milliseconds since 1970. */
  dateMs(): number
  /** See `NodeSources`. */
  readonly alarmDateMs?: (() => number) | undefined
  publish(event: ShellEvent): void
  /** Shows an exception of application code that has no event, if the node has no logger. */
  taskFailed?(source: string, error: unknown): void
  /** Sends a message to the other members once this thread can run no more JavaScript, on the open lanes that can. */
  sendAtExit(topic: string, bytes: Uint8Array): void
  /** Those of the current incarnation. Undefined if its transport cannot echo. */
  witnessLinks(): WitnessLinks | undefined
  affiliationOf(uid: Uid): Affiliation
  /** The date reported by the member that admitted this node. */
  reportedDate(): ReportedDate | undefined
  /** Sets the fallback handler of a topic, or removes it if `handler` is undefined. */
  setSubscribers(topic: string, handler: Handler | undefined): void
}

/** The runtime of a node with real messaging. The simulator has no routers. */
export interface NodeRuntime extends ServiceRuntime {
  readonly routing: RouterPorts
}
