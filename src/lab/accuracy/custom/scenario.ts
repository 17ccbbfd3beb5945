/**
 * A validated custom scenario with defaults applied. It is plain data, so it can be sent to a worker thread.
 */

export interface CustomScenario {
  readonly name: string
  readonly links: readonly CustomLink[]
  readonly clusters: readonly CustomCluster[]
}

/** `sigma` is the deviation of the logarithm. */
export interface Lognormal {
  readonly medianMs: number
  readonly sigma: number
}

/** Episodes of lognormal length that occur at random, with a mean gap of `everyMs`. */
export interface Episodes extends Lognormal {
  readonly everyMs: number
}

export interface CustomLink {
  readonly name: string
  readonly intervalMs: number
  readonly beats: number
  readonly carrier: 'stream' | 'datagrams'
  readonly delay: Lognormal
  /** Independent loss probability per packet. */
  readonly loss: number
  /** Periods in which all packets are lost. */
  readonly outages: Episodes | undefined
  readonly subjectStalls: Episodes | undefined
  readonly observerStalls: Episodes | undefined
}

export interface CustomCluster {
  readonly name: string
  readonly size: number
  readonly runs: number
  readonly durationMs: number
  readonly removes: boolean
  readonly delay: { readonly minMs: number; readonly maxMs: number }
  readonly faults: readonly Fault[]
}

export interface Fault {
  readonly do: 'kill' | 'crash' | 'freeze' | 'blockLoop' | 'cut' | 'lose'
  readonly atMs: number
  /** Undefined if the fault lasts until the end of the run. */
  readonly forMs: number | undefined
  /** Undefined if the fault does not repeat. */
  readonly everyMs: number | undefined
  readonly nodes: readonly number[]
  /** The senders whose packets are dropped. Undefined means all nodes, as it does for `to`. */
  readonly from: readonly number[] | undefined
  readonly to: readonly number[] | undefined
  readonly probability: number
  /** The nodes that should be detected as failed. Reporting any other node is a false positive. */
  readonly faulty: readonly number[]
}
