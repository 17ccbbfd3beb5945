/** The catalogue of accuracy scenarios. All engines label their results with these ids. */
import type { EngineName } from './result.js'

export interface Scenario {
  readonly id: string
  readonly title: string
  /** Describes the injected conditions. */
  readonly happens: string
  /** The engines that implement the scenario. */
  readonly engines: readonly EngineName[]
}

/** In display order. The comment in each gives what a perfect detector would report. */
export const SCENARIOS = [
  {
    id: 'S0',
    title: 'quiet network',
    happens: 'one data centre, short GC pauses, 1 packet in 500,000 lost; some peers crash',
    // Truth: only crashed nodes have failed.
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S1',
    title: 'starved host trace',
    happens: 'recorded loopback heartbeats from CPU-starved processes, with pauses of up to 8 s',
    // Truth: all alive.
    engines: ['A'],
  },
  {
    id: 'S2',
    title: 'wide area',
    happens: 'drifting intercontinental delay, with loss bursts of up to two minutes',
    // Truth: only crashed nodes have failed.
    engines: ['A', 'B'],
  },
  {
    id: 'S3',
    title: 'random loss',
    happens: '1 to 30% packet loss, over datagrams and over TCP',
    // Truth: all alive.
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S4',
    title: 'route changes',
    happens: 'the round-trip time doubles and recovers, or a new route adds 40 ms',
    // Truth: all alive.
    engines: ['A'],
  },
  {
    id: 'S5a',
    title: 'event loop stalls',
    happens: "the sender's event loop blocks every 10 min (median 0.4 s); its native thread runs",
    // Truth: all alive.
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S5b',
    title: 'sender pauses',
    happens: 'the whole sender process pauses, including its native thread',
    // Truth: all alive.
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S6',
    title: 'observer pauses',
    happens: 'the observer pauses for up to 10 s, then reads the queued heartbeats',
    // Truth: all alive; the fault is in the observer.
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S7',
    title: 'CPU starvation',
    happens: 'some of 128 nodes alternate between blocked and running, including native threads',
    // Truth: all alive.
    engines: ['B'],
  },
  {
    id: 'S8',
    title: 'overloaded host',
    happens: 'all nodes of one host pause at the same time',
    // Truth: all alive.
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S9',
    title: 'one bad link',
    happens: 'the link between two nodes fails in one or both directions; other links work',
    // Truth: both alive; the link is bad.
    engines: ['B'],
  },
  {
    id: 'S10',
    title: 'flapping links',
    happens: 'one node of 50 loses and regains inbound traffic every 20 s, 5 s, 2 s or 0.2 s',
    // Truth: one stable decision about the node.
    engines: ['B'],
  },
  {
    id: 'S11',
    title: 'lossy nodes',
    happens: '1% of the nodes lose 80% of their outbound or inbound packets',
    // Truth: the lossy nodes are removed.
    engines: ['B'],
  },
  {
    id: 'S12',
    title: 'crash types',
    happens: 'a node is killed, stopped or partitioned, with or without its connections closing',
    // Truth: dead.
    engines: ['B', 'C'],
  },
  {
    id: 'S13',
    title: 'clock jumps',
    happens: 'wall clocks jump by an hour, clocks drift, machines suspend and resume',
    // Truth: all alive.
    engines: ['A', 'B'],
  },
  {
    id: 'S14',
    title: 'rack failure',
    happens: 'one node in 25 fails within 0.2 s',
    // Truth: the failed nodes are removed in one view change.
    engines: ['B'],
  },
  {
    id: 'S15',
    title: 'rolling restart',
    happens: 'nodes restart one by one at the same address, some before they are suspected',
    // Truth: old incarnations dead, all others alive.
    engines: ['B'],
  },
  {
    id: 'S16',
    title: 'batch deployment',
    happens: '10% of the nodes restart together every 20 s',
    // Truth: old incarnations dead, all others alive.
    engines: ['B'],
  },
  {
    id: 'S17',
    title: 'peer stops reading',
    happens: 'the connection stays open, but the peer reads nothing and its buffers fill',
    // Truth: the peer has failed.
    engines: ['B', 'C'],
  },
  {
    id: 'S18',
    title: 'hung application',
    happens: 'the event loop blocks permanently while the native thread keeps running',
    // Truth: first stalled, then unreachable.
    engines: ['B', 'C'],
  },
  {
    id: 'S19',
    title: 'systems as shipped',
    happens: 'five systems run with their defaults and at equal detection time; one node fails in each run',
    // Truth: only that node has failed.
    engines: ['B'],
  },
] as const satisfies readonly Scenario[]

export type ScenarioId = (typeof SCENARIOS)[number]['id']

/** The comparison of the systems as shipped, which ends the benchmark's output. */
export const SHIPPED = {
  id: 'S19',
  nodes: 20,
  conditions: [
    'killed process',
    'power loss',
    'packet loss',
    'broken link',
    'process pauses',
    'machine pauses',
    'blocked application',
  ],
} as const

export type ShippedCondition = (typeof SHIPPED.conditions)[number]
