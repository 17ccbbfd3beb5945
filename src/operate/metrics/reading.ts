/** What metrics are computed from: one look at a node, shared by all of them in one scrape. */

import type { DetectionReport } from '../../cluster/detection/report.js'
import type { AuthorityFacts } from '../../cluster/diagnostics/authority-facts.js'
import { type LaneFacts, laneFacts } from '../../cluster/diagnostics/lane-facts.js'
import type { Membership } from '../../cluster/membership.js'
import { formatAddress } from '../../core/model/address.js'
import type { ClusterState } from '../../core/model/model.js'
import type { Troubles } from '../../core/view/troubles.js'
import type { PeerStatus } from '../../transport/transport.js'

/** How many addresses `missingPeers` remembers. */
const MISSING_PEERS_MAX = 64

export type Counters = Readonly<Record<string, number>>

/** What a node says while it runs. Once it has closed only its counters still tell the truth. */
export interface Live {
  readonly state: ClusterState
  readonly health: ReturnType<Membership['health']>
  readonly troubles: Troubles
  readonly authority: AuthorityFacts | undefined
  /** By address: 1 if exclusive work waits for that node, 0 if it did earlier. */
  readonly missingPeers: Readonly<Record<string, number>>
  readonly detection: DetectionReport
  readonly queuedBytes: ReturnType<Membership['queuedBytes']>
  readonly lanes: LaneFacts
  /** Those that this node watches. */
  readonly watched: readonly PeerStatus[]
}

export interface Reading {
  readonly counters: Counters
  readonly live: Live | undefined
}

/** A node whose metrics are collected. */
export class MeteredNode {
  /** Which node the figures are of; neither value changes or comes from a peer. */
  readonly labels: Readonly<Record<string, string>>
  readonly cluster: Membership
  private everMissing: readonly string[] = []
  private closed = false
  private reading: Reading | undefined

  /** Labels begin with `skein`: plain `cluster` and `node` often name machines already. `separator`: what names are joined by. */
  constructor(cluster: Membership, separator: '_' | '.') {
    const { cluster: name, self } = cluster.state
    this.cluster = cluster
    this.labels = {
      // Each centre has a leader, and all else that rules about one cluster count.
      [`skein${separator}cluster`]: self.dataCenter === undefined ? name : `${name}/${self.dataCenter}`,
      [`skein${separator}node`]: formatAddress(self.address),
    }
    void cluster.closed.then(() => {
      this.closed = true
    })
  }

  /** The same one until the turn is over: a scrape asks for all metrics at once. */
  read(): Reading {
    if (this.reading === undefined) {
      this.reading = this.look()
      queueMicrotask(() => {
        this.reading = undefined
      })
    }
    return this.reading
  }

  /** A peer that has returned is reported as 0, because OpenTelemetry repeats a series' last value. */
  private missingPeers(authority: AuthorityFacts | undefined): Live['missingPeers'] {
    const missing = authority?.wait?.missing.map(({ address }) => address) ?? []
    this.everMissing = [...new Set([...missing, ...this.everMissing])].slice(0, MISSING_PEERS_MAX)
    return Object.fromEntries(this.everMissing.map((peer) => [peer, Number(missing.includes(peer))]))
  }

  private look(): Reading {
    const { cluster } = this
    const counters = { ...cluster.counters(), detectionMistakes: cluster.detection().members.mistakes }
    if (this.closed) return { counters, live: undefined }
    const peers = cluster.peers()
    const authority = cluster.operator.authority()
    return {
      counters,
      live: {
        state: cluster.state,
        health: cluster.health(),
        troubles: cluster.operator.troubles(),
        authority,
        missingPeers: this.missingPeers(authority),
        detection: cluster.detection(),
        queuedBytes: cluster.queuedBytes(),
        lanes: laneFacts(peers),
        watched: peers.filter(({ watched }) => watched),
      },
    }
  }
}
