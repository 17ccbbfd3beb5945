/** What a load test measures of each scenario. */

/** The line that `--json` prints, and the heart of each result. */
export interface LoadLine {
  readonly scenario: string
  /** At its end. */
  readonly nodes: number
  /** Every node came to see what it had to see, in time. */
  readonly ok: boolean
  /** From the event until the first, half, 99 % and the last of all nodes agreed on it for good. Null when so many never did. */
  readonly firstMs: number | null
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly lastMs: number | null
  /** Distinct views that any node had meanwhile. */
  readonly views: number
  /** Members told unreachable to whom nothing had been done, summed over all nodes that were told. */
  readonly falseUnreachable: number
  /** Members told unreachable once more after they had come back, summed over all nodes. */
  readonly flaps: number
  /** Sent, without the headers of TCP and IP. */
  readonly bytesPerNodeSecond: number
  readonly cpuMsPerNodeSecond: number
  /** All memory of all processes, shared among their nodes. */
  readonly rssKiBPerNode: number
  readonly fdsPerNode: number
  /** Connections of the machine that wait for their end in the kernel, beyond those that did before the test. */
  readonly timeWait: number
  /** Of the process where it was worst. */
  readonly loopLagP99Ms: number
  /** Loops were late by more than half the interval of heartbeats: the machine was measured, not the protocol. */
  readonly overloaded: boolean
}

/** Over all nodes, each by its mean for a second. */
export interface Spread {
  readonly mean: number
  readonly p99: number
  readonly max: number
}

export interface LoadResult extends ViewResult, Consequences {
  /** Of the cluster as it was formed: tells the clusters of a sweep apart. */
  readonly size: number
  /** Where the machine was overloaded. */
  readonly advice?: Advice | undefined
}

/** What the nodes saw of each other, and what they cost meanwhile. */
export interface ViewResult {
  readonly line: LoadLine
  /** For people: what the figures do not say. May be empty. */
  readonly remark: string
  /** Sorted: when each node agreed, in milliseconds after the event. */
  readonly agreedMs: readonly number[]
  /** The first members told unreachable by mistake, in milliseconds after the event; both are nodeIds. */
  readonly falseReports: readonly {
    readonly afterMs: number
    readonly observer: string
    readonly subject: string
  }[]
  /** All of them by the member that they were about, the earliest first. */
  readonly suspected: readonly Suspected[]
  /** Seconds, summed over all nodes, with another view than the one all came to. */
  readonly disagreementNodeSeconds: number
  /** Seconds after the event, members that can be reached, and how many nodes saw so many. */
  readonly sizes: readonly (readonly [second: number, members: number, nodes: number])[]
  /** Without what the processes took before there was a node in them. */
  readonly marginalRssKiBPerNode: number
  /** The most that were open at once. */
  readonly fdsMaxPerNode: number
  readonly bytes: Spread
  readonly messages: Spread
  /** Messages for each node and second, by what they were. `sent` and `received` are those of the application. */
  readonly messageKinds: Readonly<Record<'beats' | 'gossip' | 'sent' | 'received', number>>
  /** The processor time of all nodes together, in cores. */
  readonly coresUsed: number
}

export interface Suspected {
  readonly nodeId: string
  /** How often any node was told. */
  readonly reports: number
}

/** What this machine can answer for, estimated from how late its loops were. */
export interface Advice {
  readonly nodesMax: number
  /** For the cluster as it was asked for. */
  readonly coresNeeded: number
  /** For people. */
  readonly text: string
}

/** What a scenario did to members and their work. Times count from its beginning. */
export interface Consequences {
  readonly downed: readonly Downed[]
  readonly decisions: readonly Decision[]
  /** Where somebody has called. */
  readonly users?: UserFigures | undefined
  /** There, too: what a node cost in the time `after`, with its calls. */
  readonly atRest?: Costs | undefined
  /** Where a unit has run. */
  readonly units?: UnitFigures | undefined
  /** The longest that a call has waited, or that a unit had no owner. */
  readonly stoodStillMs?: number | undefined
  /** Dead letters by their reason, and other events that tell of work gone wrong. */
  readonly troubles: Readonly<Record<string, number>>
  /** What the program has counted. */
  readonly counts: Readonly<Record<string, number>>
}

export type Costs = Pick<
  LoadLine,
  'cpuMsPerNodeSecond' | 'rssKiBPerNode' | 'bytesPerNodeSecond' | 'fdsPerNode' | 'loopLagP99Ms'
>

export interface Downed {
  readonly nodeId: string
  /** The nodeIds of those whose strategy has decided so, or `itself`. None where it ended for another reason. */
  readonly by: readonly string[]
  readonly afterMs: number
  /** Null where its process was dead or stopped already. */
  readonly endedAfterMs: number | null
  /** Null where it was no member again by the end. */
  readonly backAfterMs: number | null
}

export interface Decision {
  readonly afterMs: number
  readonly by: string
  readonly strategy: string
  readonly decision: string
  /** How many it has downed. */
  readonly members: number
  readonly why: string
}

/** Calls count where they were due. */
export interface Phases {
  /** Nobody calls before the cluster has formed. */
  readonly before?: CallFigures | undefined
  readonly during: CallFigures
  readonly after: CallFigures
}

/** Its own phases are those of all flows together. */
export interface UserFigures extends Phases {
  /** The quarters of a second, during and after, with a call that was late, failed or was lost. */
  readonly noticedMs: number
  readonly flows: Readonly<Record<string, Phases>>
  readonly duringMs: number
  /** Second 0 is the first of `during`. */
  readonly seconds: readonly Second[]
}

export interface CallFigures {
  readonly calls: number
  readonly perSecond: number
  /** Done, but after `lateMs`. */
  readonly late: number
  /** The caller was told. */
  readonly failed: number
  /** Neither done nor failed. */
  readonly lost: number
  /** Arrivals of a number that had arrived before. */
  readonly duplicates: number
  /** Arrivals after a higher number of the same sender. */
  readonly disordered: number
  /** Of those that were done; null where none was. */
  readonly p50Ms: number | null
  readonly p90Ms: number | null
  readonly p99Ms: number | null
  readonly p999Ms: number | null
  /** Of those that failed, too. */
  readonly maxMs: number
  /** Those that failed or were lost, by the code of their error, or another word. */
  readonly why: Readonly<Record<string, number>>
}

export type Second = { readonly second: number } & Pick<
  CallFigures,
  'calls' | 'late' | 'failed' | 'lost' | 'p50Ms' | 'p99Ms'
>

export interface UnitFigures {
  /** Hosted units, singletons and shards that have run so far. */
  readonly units: number
  readonly starts: number
  /** The most that one unit had at once. */
  readonly ownersMax: number
  /** With more than one, summed over all units. */
  readonly twoOwnersMs: number
  /** The longest that one had none. */
  readonly ownerlessMs: number
  /** Starts whose fence was not above all earlier ones of the unit. */
  readonly fencesFallen: number
  /** Units that had no owner at the end. */
  readonly withoutOwner: number
}

/** A machine that has joined the test. */
export interface HostFacts {
  readonly address: string
  /** In words. */
  readonly machine: string
  /** The shortest to whoever runs the test. */
  readonly roundTripMs: number
  /** How far its monotonic clock was behind that one's, and by how much that was uncertain at worst. */
  readonly clockOffsetMs: number
  readonly clockErrorMs: number
}

/** Of one limit in one scenario. */
export interface Verdict {
  readonly limit: string
  readonly scenario: string
  /** Of the cluster as it was formed. */
  readonly size: number
  /** Null where it was not measured, or never happened. */
  readonly value: number | boolean | null
  readonly holds: boolean
}
