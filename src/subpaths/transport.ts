/**
 * `skein/transport`: the types of what carries the bytes below a node, for those who wrap it or read its events. It has no values;
 * `createTransport`, for messages without a cluster, is in `skein`.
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
