/**
 * `skein/transport`: calls without a cluster, and the types needed to wrap a node's transport or read its
 * events.
 * @module skein/transport
 */
import '../../base/platform/node-version.js'

export { isSkeinError } from '../../base/errors.js'
export { json, text } from '../../messaging/bytes.js'
export { message } from '../../messaging/codecs/message-type.js'
export type { RouterTarget, TransportRouterOptions } from '../../messaging/instances/targets.js'
export type { MessageTransport } from '../../messaging/message-transport.js'
export { copyBytes } from '../../messaging/messaging.js'
export type { Router } from '../../messaging/routing/router.js'
export type {
  TransportClosed,
  TransportShutdownOptions,
} from '../../messaging/shutdown/transport-shutdown.js'
export type { HandlerContext } from '../../messaging/types.js'
export type {
  BadInputReason,
  CertificateFault,
  DataLane,
  DialOptions,
  HeartbeatOptions,
  LaneCarrier,
  LaneName,
  LaneStatus,
  PeerStatus,
  RefusalReason,
  SecretMismatch,
  SendResult,
  TlsOptions,
  Transport,
  TransportCounters,
  TransportEvent,
  TransportFactory,
  TransportKind,
  TransportOptions,
  WhyNotUnix,
} from '../../transport/transport.js'
export { type CreateTransportOptions, createTransport } from '../create-transport.js'
