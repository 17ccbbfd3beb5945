/**
 * Deprecated aliases for types that moved from `skein` to its subpaths. They are not re-exports, because
 * editors do not rank a deprecated re-export last in completions.
 */
import type * as operator from './operator.js'
import type * as transport from './transport.js'

/** @deprecated Import it from `skein/operator`. */
export type AccuracySeen = operator.AccuracySeen
/** @deprecated Import it from `skein/operator`. */
export type Accusation = operator.Accusation
/** @deprecated Import it from `skein/operator`. */
export type AdmissionFacts = operator.AdmissionFacts
/** @deprecated Import it from `skein/operator`. */
export type Awaited = operator.Awaited
/** @deprecated Import it from `skein/operator`. */
export type BadLinkFacts = operator.BadLinkFacts
/** @deprecated Import it from `skein/operator`. */
export type BeatEvent = operator.BeatEvent
/** @deprecated Import it from `skein/operator`. */
export type BeatListener = operator.BeatListener
/** @deprecated Import it from `skein/operator`. */
export type ConvergenceFacts = operator.ConvergenceFacts
/** @deprecated Import it from `skein/operator`. */
export type DetectionReport = operator.DetectionReport
/** @deprecated Import it from `skein/operator`. */
export type DowningFacts = operator.DowningFacts
/** @deprecated Import it from `skein/operator`. */
export type LeaderFacts = operator.LeaderFacts
/** @deprecated Import it from `skein/operator`. */
export type MemberFacts = operator.MemberFacts
/** @deprecated Import it from `skein/operator`. */
export type PeerQuality = operator.PeerQuality
/** @deprecated Import it from `skein/operator`. */
export type PhaseFacts = operator.PhaseFacts
/** @deprecated Import it from `skein/operator`. */
export type QuarantineFacts = operator.QuarantineFacts
/** @deprecated Import it from `skein/operator`. */
export type ShadowQuality = operator.ShadowQuality
/** @deprecated Import it from `skein/operator`. */
export type Troubles = operator.Troubles
/** @deprecated Import it from `skein/operator`. */
export type WhatIf = operator.WhatIf
/** @deprecated Import it from `skein/transport`. */
export type BadInputReason = transport.BadInputReason
/** @deprecated Import it from `skein/transport`. */
export type RefusalReason = transport.RefusalReason
/** @deprecated Import it from `skein/transport`. */
export type SecretMismatch = transport.SecretMismatch
/** @deprecated Import it from `skein/transport`. */
export type Transport = transport.Transport
/** @deprecated Import it from `skein/transport`. */
export type TransportCounters = transport.TransportCounters
/** @deprecated Import it from `skein/transport`. */
export type TransportEvent = transport.TransportEvent
/** @deprecated Import it from `skein/transport`. */
export type TransportFactory = transport.TransportFactory
/** @deprecated Import it from `skein/transport`. */
export type TransportKind = transport.TransportKind
/** @deprecated Import it from `skein/transport`. */
export type TransportOptions = transport.TransportOptions
