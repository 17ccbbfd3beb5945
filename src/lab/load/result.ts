/** The result types of a load test. Their field names are the format of `--json` and `--results`. */
import type { LiveWorkPerNode } from '../report/work-per-node.js'

/** The fields that `--json` prints for every scenario. */
export interface LoadLine {
  readonly scenario: string
  /** The cluster size at the end of the scenario. */
  readonly nodes: number
  /** True if every node reached the expected view in time. */
  readonly ok: boolean
  /**
   * Convergence time of the first node, followed by p50, p99 and the last. Null if that share never
   * converged.
   */
  readonly firstMs: number | null
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly lastMs: number | null
  /** Only for `partition`: the time until every node saw the whole other side as unreachable. Null if one never did. */
  readonly detectedMs?: number | null
  /** Only for `crash` and `silent`: the time from the restart of the victims until every node saw them as up. */
  readonly recoveryMs?: number | null
  /** The number of distinct views seen on any node. */
  readonly views: number
  /** `unreachable` events about healthy members, summed over the nodes that the scenario did not pause. */
  readonly falseUnreachable: number
  /** Repeated `unreachable` events about a member that had recovered, summed over all nodes. */
  readonly flaps: number
  /** Bytes sent on control links, excluding TCP and IP headers. Application messages do not count. */
  readonly bytesPerNodeSecond: number
  /** All traffic, including messages. Absent if no node was measured. */
  readonly traffic?: TrafficFigures | undefined
  readonly cpuMsPerNodeSecond: number
  /** The resident memory of all processes, divided by the node count. */
  readonly rssKiBPerNode: number
  readonly fdsPerNode: number
  /** The increase in this machine's TIME_WAIT sockets since the test started. */
  readonly timeWait: number
  /** Event loop lag in the worst process that the scenario did not pause. */
  readonly loopLagP99Ms: number
  /** True if lag exceeded half the heartbeat interval, or a process did not answer by the deadline. */
  readonly overloaded: boolean
  /** The mean membership work of the nodes that are members at the end. Absent if there are none. */
  readonly work?: LiveWorkPerNode | undefined
  /** The factor of `--dilate`, or its upper bound for `auto`. This and the following fields are absent without that flag. */
  readonly dilation?: number
  /** The duration of the whole scenario in cluster time, in which all other times and rates are given too. */
  readonly clusterMs?: number
  /** The same duration in real time. */
  readonly realMs?: number
  readonly busiestNode?: NodeCpu | undefined
}

/** Traffic between nodes, excluding TCP and IP headers. */
export interface TrafficFigures {
  /** The mean that a node sends, on control links and as messages. */
  readonly bytesPerNodeSecond: number
  /** The share of each message type in that mean, including responses. */
  readonly byType: Readonly<Record<string, number>>
  readonly busiestNodeId: string
  /** All that this node sends, and the messages that it receives. */
  readonly busiestBytesPerSecond: number
}

/** The CPU time of one node on its event loop, per second of cluster time. 1,000 is a whole core. */
export interface NodeCpu {
  readonly nodeId: string
  /** The mean in the phase that contains the node's busiest second. */
  readonly cpuMsPerSecond: number
  readonly peakCpuMsPerSecond: number
}

/** The node with the highest mean CPU use in a phase. */
export interface SustainedCpu {
  readonly nodeId: string
  readonly cpuMsPerSecond: number
  /** The part of that time that a real machine would not need, if the code that polls the clock is a spin. */
  readonly uncertainMsPerSecond?: number | undefined
  /** The message type whose handler used over half of that time. */
  readonly type?: string | undefined
  /** The share of the time for which this node, and other busy nodes of its process, occupied the event loop. */
  readonly loopShare: number
}

/** Measurements of what the outcomes of a dilated test would hide. */
export interface Findings {
  readonly handlers: readonly HandlerCpu[]
  /** The longest stall of each node. */
  readonly stalls: readonly Stall[]
  /** Descriptions of the sockets, child processes and worker threads that the program opened. */
  readonly outside: readonly string[]
}

/** The handled requests of one message type. */
export interface HandlerCpu {
  readonly type: string
  readonly requests: number
  /** Requests whose own CPU time exceeded their timeout. Here and in `cpuMs`, polling the clock counts as a spin. */
  readonly tooSlow: number
  /** Other requests that would use up their timeout, or nearly, after the earlier work of their node. */
  readonly atRisk: number
  /** The requests at risk that polled the clock, so that dilation may have multiplied their CPU time. */
  readonly uncertain: number
  /** This and `timeoutMs` describe the request that used the largest share of its timeout. */
  readonly cpuMs: number
  readonly timeoutMs: number
}

/** A node has blocked its event loop for at least `heartbeat.stalledAfterMs`. */
export interface Stall {
  readonly nodeId: string
  /** The message type, if a handler was running. */
  readonly type?: string | undefined
  readonly blockedMs: number
  /** The code polled the clock. If it is a spin, a real machine would not stall. */
  readonly isUncertain?: boolean
}

/** The distribution over nodes of a mean rate per second. */
export interface Spread {
  readonly mean: number
  readonly p99: number
  readonly max: number
}

export interface LoadResult extends ViewResult, Consequences {
  /** The initial cluster size, which identifies the cluster in a sweep. */
  readonly size: number
  /** Set if event loop lag made the timings unreliable. */
  readonly advice?: Advice | undefined
}

/** The membership and cost measurements of a scenario. */
export interface ViewResult {
  readonly line: LoadLine
  /** An explanation to print with the result. May be empty. */
  readonly remark: string
  /** Set if fewer nodes were eligible than the scenario asked for. */
  readonly isPartial?: boolean
  /** Set if `--timeout` aborted the scenario. The figures cover only what was received by then. */
  readonly isTimedOut?: boolean
  /** Each node's convergence time in milliseconds, sorted. */
  readonly agreedMs: readonly number[]
  /** The nodes that should have converged and did not, or whose process did not answer. */
  readonly unconverged: number
  /** The first false `unreachable` events. `observer` and `subject` are node ids. */
  readonly falseReports: readonly {
    readonly afterMs: number
    readonly observer: string
    readonly subject: string
  }[]
  /** All false reports, grouped by member, earliest first. */
  readonly suspected: readonly Suspected[]
  /** Time spent with a view other than the expected one, summed over all nodes. */
  readonly disagreementNodeSeconds: number
  /** Samples of how many nodes saw each number of reachable members. */
  readonly sizes: readonly (readonly [second: number, members: number, nodes: number])[]
  /** Memory per node, excluding the baseline of its process. */
  readonly marginalRssKiBPerNode: number
  /** Peak file descriptors per node. */
  readonly fdsMaxPerNode: number
  readonly bytes: Spread
  readonly messages: Spread
  /** Messages per node and second by kind. `sent` and `received` count application messages. */
  readonly messageKinds: Readonly<Record<'beats' | 'gossip' | 'sent' | 'received', number>>
  /** The CPU use of all nodes, in cores of this machine. */
  readonly coresUsed: number
  /** Set with `--dilate`. In a `LoadResult`, it covers only the time at rest: `after`, `quiet` and `traffic`. */
  readonly sustained?: SustainedCpu | undefined
}

export interface Suspected {
  readonly nodeId: string
  /** The number of `unreachable` events about this member. */
  readonly reports: number
}

/** Describes an overload and its remedy. */
export interface Advice {
  /** True if the nodes themselves used up the CPU. Otherwise the lag says nothing about scale. */
  readonly isCpuBound: boolean
  /** The factor of `--dilate` at which the test would fit. */
  readonly dilation: number
  readonly text: string
}

/** The effect of a scenario on members, calls and units. Times are relative to its start. */
export interface Consequences {
  readonly timeline: Timeline
  readonly downed: readonly Downed[]
  readonly decisions: readonly Decision[]
  /** Set if any calls were made. */
  readonly users?: UserFigures | undefined
  /** The cost per node in the `after` phase, including calls. */
  readonly atRest?: Costs | undefined
  /** Set if any unit ran. */
  readonly units?: UnitFigures | undefined
  /** The longest time for which a call waited or a unit had no owner. */
  readonly stoodStillMs?: number | undefined
  /** Only with `--dilate`. */
  readonly findings?: Findings | undefined
  /** Counts of dead letters by reason, and of other error events. */
  readonly troubles: Readonly<Record<string, number>>
  /** The program's `context.count` totals. */
  readonly counts: Readonly<Record<string, number>>
}

/** What the test did in a scenario, and what followed. */
export interface Timeline {
  /** The start of the scenario, from the start of the first. The other times are relative to it. */
  readonly startMs: number
  readonly durationMs: number
  /** The origin of the convergence times. */
  readonly timedFromMs: number
  /** The start of second 0 of the calls. */
  readonly callsFromMs: number
  /** At most one of each kind, earliest first. */
  readonly events: readonly TimelineEvent[]
  /** Set if the scenario makes nodes fail. */
  readonly bounds?: TimeBounds | undefined
}

/** What the test does to nodes. */
export type FaultKind =
  | 'killed'
  | 'silenced'
  | 'paused'
  | 'flapped'
  | 'cut'
  | 'lossy'
  | 'starved'
  | 'left'
  | 'closed'

export interface TimelineEvent {
  /**
   * `suspected` is a false positive. Units are `moved` from a node that the scenario hit, and `rebalanced` from
   * any other. `failed` and `late` describe calls, and `failed` includes lost ones.
   */
  readonly kind:
    | FaultKind
    | 'detected'
    | 'suspected'
    | 'downed'
    | 'moved'
    | 'rebalanced'
    | 'failed'
    | 'late'
    | 'joined'
  /** The first and the last occurrence. */
  readonly fromMs: number
  readonly untilMs: number
  /** The ids of the nodes that it concerns. For units, those are the new owners. */
  readonly nodes: readonly string[]
  /** The number of moves or calls, and otherwise 0. */
  readonly count: number
}

/** What the running nodes promised just before the fault. */
export interface TimeBounds {
  /** The longest heartbeat timeout of any node. */
  readonly detectionMs: number
  /** Undefined if the nodes have no leases. */
  readonly failoverMs?: number | undefined
}

export type Costs = Pick<
  LoadLine,
  | 'cpuMsPerNodeSecond'
  | 'rssKiBPerNode'
  | 'bytesPerNodeSecond'
  | 'traffic'
  | 'fdsPerNode'
  | 'loopLagP99Ms'
  | 'busiestNode'
>

export interface Downed {
  readonly nodeId: string
  /** The ids of the deciding nodes, or `itself`. Empty if the node ended for another reason. */
  readonly by: readonly string[]
  readonly afterMs: number
  /** When the node shut down. Null if it did not, for example because its process was dead or stopped. */
  readonly endedAfterMs: number | null
  /** Null if the node had not rejoined by the end. */
  readonly backAfterMs: number | null
}

export interface Decision {
  readonly afterMs: number
  readonly by: string
  readonly strategy: string
  readonly decision: string
  /** The number of members downed. */
  readonly members: number
  readonly why: string
}

/** A call belongs to the phase in which it was due. */
export interface Phases {
  /** Absent for `form`, because calls start after it. */
  readonly before?: CallFigures | undefined
  readonly during: CallFigures
  readonly after: CallFigures
}

/** Call statistics. The inherited phases aggregate all flows. */
export interface UserFigures extends Phases {
  /** The total of the 250 ms slots, during and after the scenario, with a late, failed or lost call. */
  readonly noticedMs: number
  readonly flows: Readonly<Record<string, Phases>>
  readonly duringMs: number
  /** Second 0 is the first of `during`. */
  readonly seconds: readonly Second[]
}

export interface CallFigures {
  readonly calls: number
  readonly perSecond: number
  /** Calls that succeeded after `lateMs`. */
  readonly late: number
  /** Calls that threw or rejected. */
  readonly failed: number
  /** Calls that neither succeeded nor failed. */
  readonly lost: number
  /** Messages that arrived more than once. */
  readonly duplicates: number
  /** Messages that arrived after a later one from the same sender. */
  readonly disordered: number
  /** Percentiles cover successful calls only, and are null without any. */
  readonly p50Ms: number | null
  readonly p90Ms: number | null
  readonly p99Ms: number | null
  readonly p999Ms: number | null
  /** Includes failed calls. */
  readonly maxMs: number
  /** Failed and lost calls, by error code or reason. */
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
  /** The maximum number of simultaneous owners of one unit. */
  readonly ownersMax: number
  /** Time with more than one owner, summed over all units. */
  readonly twoOwnersMs: number
  /** Starts while another owner ran. Any other overlap began when a paused owner resumed, without a lease. */
  readonly doubleStarts: number
  /** The longest time for which a unit had no owner. */
  readonly ownerlessMs: number
  /** Starts whose fencing token did not exceed all earlier tokens of the unit. */
  readonly fencesFallen: number
  /** Units that had no owner at the end. */
  readonly withoutOwner: number
  /** Nodes that ran a unit during the scenario, and were killed or paused, left or were downed. */
  readonly ownersStopped: number
}

/** A machine that has joined the test. */
export interface HostFacts {
  readonly address: string
  /** A description of the hardware. */
  readonly machine: string
  /** The shortest round trip to the coordinator. */
  readonly roundTripMs: number
  /** The coordinator's monotonic clock minus the host's. `clockErrorMs` is its worst-case error. */
  readonly clockOffsetMs: number
  readonly clockErrorMs: number
}

/** The outcome of one limit in one scenario. */
export interface Verdict {
  readonly limit: string
  readonly scenario: string
  /** The initial cluster size. */
  readonly size: number
  /** Null if the metric was not measured or the event never happened. */
  readonly value: number | boolean | null
  readonly holds: boolean
}
