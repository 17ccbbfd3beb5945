/** A user's own scenario, checked and with all defaults: plain data, which can be handed to another thread. */

export interface OwnScenario {
  readonly name: string
  readonly links: readonly OwnLink[]
  readonly clusters: readonly OwnCluster[]
}

/** `sigma` is the deviation of the logarithm. */
export interface Lognormal {
  readonly medianMs: number
  readonly sigma: number
}

/** They come at random, `everyMs` apart on average. */
export interface Spells extends Lognormal {
  readonly everyMs: number
}

export interface OwnLink {
  readonly name: string
  readonly intervalMs: number
  readonly beats: number
  readonly carrier: 'stream' | 'datagrams'
  readonly delay: Lognormal
  /** Of each packet on its own. */
  readonly loss: number
  /** Everything is lost. */
  readonly outages: Spells | undefined
  readonly subjectStalls: Spells | undefined
  readonly observerStalls: Spells | undefined
}

export interface OwnCluster {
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
  /** Undefined: to the end. */
  readonly forMs: number | undefined
  /** Undefined: once. */
  readonly everyMs: number | undefined
  readonly nodes: readonly number[]
  /** Ends of the ways that are cut or lossy; undefined: all. */
  readonly from: readonly number[] | undefined
  readonly to: readonly number[] | undefined
  readonly probability: number
  /** Who is to be found out from then on. To miss anybody else is a mistake. */
  readonly faulty: readonly number[]
}
