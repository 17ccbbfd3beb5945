/**
 * `skein/transport`: the types needed to wrap a node's transport or read its events. For messaging without a
 * cluster, import `createTransport` from `skein`.
 * @module skein/transport
 */
import '../platform/node-version.js'

export type { TransportFactory } from '../options/types.js'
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
  TransportKind,
  TransportOptions,
  WhyNotUnix,
} from '../transport/transport.js'
