/** Takes the snapshot of a node from which all metrics of one scrape are computed. */

import { formatAddress } from '../../base/address.js'
import { queueMicrotask } from '../../base/time/unfaked.js'
import type { DetectionReport } from '../../cluster/detection/report.js'
import type { AuthorityFacts } from '../../cluster/diagnostics/authority-facts.js'
import type { CallReport } from '../../cluster/diagnostics/call-report.js'
import type { EntityLoad } from '../../cluster/diagnostics/entity-load.js'
import { type LaneFacts, laneFacts } from '../../cluster/diagnostics/lane-facts.js'
import type { UnitFault } from '../../cluster/diagnostics/unit-faults.js'
import type { WorkWaits } from '../../cluster/diagnostics/work-waits.js'
import type { Membership } from '../../cluster/membership.js'
import type { ClusterState } from '../../membership/model/model.js'
import type { Troubles } from '../../membership/view/troubles.js'
import { SUBSCRIBERS } from '../../messaging/dispatch/topic-names.js'
import type { NodeKind } from '../../messaging/log/event-text.js'
import { type CallMeter, METER } from '../../messaging/metering/call-meter.js'
import { INSTANCES, type InstanceReport } from '../../messaging/observed/observed-transport.js'
import type { PeerStatus } from '../../transport/transport.js'

/** How many addresses `missingPeers` remembers. */
const MISSING_PEERS_MAX = 64
const FAULT_LABELS_MAX = 64
const SHARDED_NAMES_MAX = 128

export type Counters = Readonly<Record<string, number>>

/** The data of a member or a standalone transport that is available only while it runs. */
export interface Running {
  readonly health: { readonly ready: boolean; readonly certificateExpiresAt?: string }
  readonly queuedBytes: Readonly<Record<string, number>>
  readonly lanes: LaneFacts
  /** The peers that this node monitors. */
  readonly watched: readonly PeerStatus[]
}

/** The data of a running member. */
export interface Live extends Running {
  readonly state: ClusterState
  readonly troubles: Troubles
  readonly authority: AuthorityFacts | undefined
  readonly waits: WorkWaits
  /** The faults on this node, by reason and label. Those that have ended have a count of 0, as in `missingPeers`. */
  readonly faults: ReadonlyMap<string, UnitFault>
  /** The topics whose subscribers are failing on this node. */
  readonly failingTopics: number
  readonly entityLoads: readonly EntityLoad[]
  /** By address: 1 if exclusive work waits for that node, 0 if it did earlier. */
  readonly missingPeers: Readonly<Record<string, number>>
  readonly detection: DetectionReport
}

export interface Reading {
  readonly counters: Counters
  readonly live: Live | undefined
  readonly transport?: Running
  readonly client?: { readonly ready: boolean }
}

export function faultLabel({ name, messageType }: UnitFault): string {
  return messageType ? `${name}#${messageType}` : name
}

/** A member, standalone transport or client whose metrics are collected. */
export interface MeteredNode {
  readonly kind: NodeKind | 'client'
  /** Constant labels that identify the node, which may be collected twice. */
  readonly labels: Readonly<Record<string, string>>
  read(): Reading
  calls(): CallReading
  /** Measures calls until the returned function is called. */
  measureCalls(): () => void
}

export interface CallReading extends Omit<CallReport, 'atMs'> {
  /** The instances of services without a cluster, by the name of their router. */
  readonly routers?: ReadonlyMap<string, readonly InstanceReport[]>
}

/** Caches a snapshot until the next microtask, because a scrape reads all metrics synchronously. */
export function perScrape<T>(snapshot: () => T): () => T {
  let cached: T | undefined
  return () => {
    if (cached === undefined) {
      cached = snapshot()
      queueMicrotask(() => {
        cached = undefined
      })
    }
    return cached
  }
}

export class MeteredMember implements MeteredNode {
  readonly kind = 'member'
  readonly read = perScrape(() => this.snapshot())
  readonly labels: Readonly<Record<string, string>>
  private readonly cluster: Membership
  private everMissing: readonly string[] = []
  private lastFaults: Live['faults'] = new Map()
  private closed = false

  /** Labels have the prefix `skein`, because `cluster` and `node` often clash with infrastructure labels. */
  constructor(cluster: Membership, separator: '_' | '.') {
    const { cluster: name, self } = cluster.state
    this.cluster = cluster
    this.labels = {
      // Each data centre has its own leader, so alerts must treat it as a separate cluster.
      [`skein${separator}cluster`]: self.dataCenter === undefined ? name : `${name}/${self.dataCenter}`,
      [`skein${separator}node`]: formatAddress(self.address),
    }
    void cluster.closed.then(() => {
      this.closed = true
    })
  }

  measureCalls(): () => void {
    return this.cluster.operator.measureCalls()
  }

  calls(): CallReading {
    const report = this.cluster.operator.calls()
    if (this.closed) return { ...report, avoided: [] }
    return { ...report, routers: Reflect.get(this.cluster, INSTANCES)?.() }
  }

  /** A peer that has returned is reported as 0, because OpenTelemetry repeats a series' last value. */
  private missingPeers(authority: AuthorityFacts | undefined): Live['missingPeers'] {
    const missing = authority?.wait?.missing.map(({ address }) => address) ?? []
    this.everMissing = [...new Set([...missing, ...this.everMissing])].slice(0, MISSING_PEERS_MAX)
    return Object.fromEntries(this.everMissing.map((peer) => [peer, Number(missing.includes(peer))]))
  }

  private faults(): Live['faults'] {
    const { operator, self } = this.cluster
    const own = operator.faults().filter(({ nodeId }) => nodeId === self.nodeId)
    const all = new Map<string, UnitFault>()
    for (const fault of own) {
      const key = `${fault.reason} ${faultLabel(fault)}`
      all.set(key, { ...fault, count: fault.count + (all.get(key)?.count ?? 0) })
    }
    for (const [key, fault] of this.lastFaults)
      if (!all.has(key)) all.set(key, { ...fault, count: 0, forMs: 0 })
    this.lastFaults = new Map([...all].slice(0, FAULT_LABELS_MAX))
    return this.lastFaults
  }

  private snapshot(): Reading {
    const { cluster } = this
    const counters = { ...cluster.counters(), detectionMistakes: cluster.detection().members.mistakes }
    if (this.closed) return { counters, live: undefined }
    const peers = cluster.peers()
    const meter: CallMeter = Reflect.get(cluster, METER)
    const authority = cluster.operator.authority()
    return {
      counters,
      live: {
        state: cluster.state,
        health: cluster.health(),
        troubles: cluster.operator.troubles(),
        authority,
        waits: cluster.operator.waits(),
        faults: this.faults(),
        failingTopics: meter.failingTypes().filter(({ unit }) => unit === SUBSCRIBERS).length,
        entityLoads: cluster.operator.entityLoads().slice(0, SHARDED_NAMES_MAX),
        missingPeers: this.missingPeers(authority),
        detection: cluster.detection(),
        queuedBytes: cluster.queuedBytes(),
        lanes: laneFacts(peers),
        watched: peers.filter(({ watched }) => watched),
      },
    }
  }
}
