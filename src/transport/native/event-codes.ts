/** The addon's numeric codes. Their order must match `native/core/events.h` and the wire schema. */
import { BAD_INPUT_REASONS } from '../control/counters.js'
import type {
  CertificateFault,
  LaneName,
  LinkDownReason,
  QuarantineReason,
  RefusalReason,
  SecretMismatch,
} from '../transport.js'

export const EventCode = {
  linkUp: 1,
  linkDown: 2,
  message: 3,
  gated: 4,
  refused: 5,
  suspicion: 6,
  stalled: 7,
  identityChanged: 8,
  probed: 9,
  quarantinedBy: 10,
  paused: 11,
  badInput: 12,
  started: 13,
  startFailed: 14,
  closed: 15,
  laneOpened: 16,
  laneFailed: 17,
  beat: 18,
} as const

export const LINK_DOWN_REASONS = [
  'closedByPeer',
  'resetByPeer',
  'superseded',
  'goodbye',
  'badInput',
  'quarantined',
  'disconnected',
  'outboxFull',
  'ioError',
] as const satisfies readonly LinkDownReason[]

export const GATED_REASONS = ['refused', 'timeout', 'unreachable', 'handshake', 'noDescriptors'] as const
export const LANE_FAILED_REASONS = ['noLink', ...GATED_REASONS] as const
export const SUSPICION_CAUSES = ['silence', 'gone'] as const
export const PROBE_OUTCOMES = ['alive', 'gone', 'unknown'] as const
export const SEND_RESULTS = ['sent', 'noLink', 'outboxFull'] as const
export { BAD_INPUT_REASONS }

/** Indexed by wire code. The addon never reports 0. */
export const REFUSAL_REASONS: readonly (RefusalReason | undefined)[] = [
  undefined,
  'clusterMismatch',
  'versionUnsupported',
  'quarantined',
  'superseded',
  'sameUid',
  'malformed',
  'busy',
  'shuttingDown',
  'unauthenticated',
]

/** In the order of native/io/tls_session.h; 0 is none. */
export const CERTIFICATE_FAULTS: readonly (CertificateFault | undefined)[] = [
  undefined,
  'missing',
  'expired',
  'notYetValid',
  'revoked',
  'unknownAuthority',
  'wrongName',
  'wrongUsage',
  'crlExpired',
  'invalid',
]

/** 0 means that secrets were not the cause. */
export const SECRET_MISMATCHES: readonly (SecretMismatch | undefined)[] = [
  undefined,
  'onlyHere',
  'onlyThere',
  'differ',
]

/** By wire code; 0 is the control lane. */
export const DATA_LANES: readonly (LaneName | undefined)[] = [
  undefined,
  'ordinary',
  'large',
  'system',
  'systemLarge',
]

export const QUARANTINE_REASONS: readonly (QuarantineReason | undefined)[] = [
  undefined,
  'removedAfterDown',
  undefined,
  'deathWatch',
  'operator',
]
