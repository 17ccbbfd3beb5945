/**
 * `skein/operator`: the types of `cluster.operator`, `cluster.explain()` and `cluster.detection()`.
 * @module skein/operator
 */
import '../../base/platform/node-version.js'

export type {
  AccuracySeen,
  DetectionReport,
  PeerQuality,
  ShadowQuality,
} from '../../cluster/detection/report.js'
export type { EntityLoad } from '../../cluster/diagnostics/entity-load.js'
export type { Shortage, SnapshotFacts } from '../../cluster/diagnostics/explanation.js'
export type { FailingCalls } from '../../cluster/diagnostics/failing-calls.js'
export type { BeatEvent, BeatListener } from '../../cluster/diagnostics/heartbeat-recorder.js'
export type { UnitFault } from '../../cluster/diagnostics/unit-faults.js'
export type {
  EntityOperator,
  EntityScanOptions,
  StoredEntity,
  StoredKey,
  StoredMessage,
} from '../../cluster/entity-operator.js'
export type { Operator } from '../../cluster/operator.js'
export type { WhatIf } from '../../membership/downing/decide-all.js'
export type {
  Accusation,
  AdmissionFacts,
  Awaited,
  BadLinkFacts,
  ConvergenceFacts,
  DowningFacts,
  LeaderFacts,
  MemberFacts,
  PhaseFacts,
  QuarantineFacts,
} from '../../membership/view/explain.js'
export type { Troubles } from '../../membership/view/troubles.js'
