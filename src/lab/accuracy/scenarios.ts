/** What the accuracy benchmark puts detectors through. All engines name their results by these. */
import type { EngineName } from './result.js'

export interface Scenario {
  readonly id: string
  /** In a few words. */
  readonly title: string
  /** What is done, and to whom. */
  readonly happens: string
  /** What a perfect detector would say: every other word is a mistake. */
  readonly truth: string
  /** Who plays it; nobody, where another part of the project measures it. */
  readonly engines: readonly EngineName[]
}

/** In the order in which they are shown. */
export const SCENARIOS = [
  {
    id: 'S0',
    title: 'quiet network',
    happens: 'one data centre, short collections of garbage, a packet in 500,000 lost; some peers crash',
    truth: 'all alive but those that crashed',
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S1',
    title: 'recorded, starved host',
    happens: 'beats recorded on a loopback between processes that other jobs kept from running, up to 8 s',
    truth: 'all alive',
    engines: ['A'],
  },
  {
    id: 'S2',
    title: 'wide area',
    happens: 'drifting delay between continents, losses in bursts of up to two minutes',
    truth: 'all alive but those that crashed',
    engines: ['A', 'B'],
  },
  {
    id: 'S3',
    title: 'random loss',
    happens: '0 to 30 % of all packets lost, as datagrams and as retransmissions of TCP',
    truth: 'all alive',
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S4',
    title: 'delay changes level',
    happens: 'the round trip doubles and returns, or a new route adds 40 ms',
    truth: 'all alive',
    engines: ['A'],
  },
  {
    id: 'S5a',
    title: 'sender: loop stalls',
    happens:
      "the subject's JavaScript loop stands still, median 0.4 s, one in 10 min; its native thread runs",
    truth: 'all alive',
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S5b',
    title: 'sender: process freezes',
    happens: 'the whole subject freezes, native thread included, for as long and as often',
    truth: 'all alive',
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S6',
    title: 'observer stalls',
    happens: 'the observer itself stands still for up to 10 s, then reads all that has waited',
    truth: 'all alive: the fault is its own',
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S7',
    title: 'starved of CPU',
    happens: 'some of 128 nodes freeze and run in turns, native threads included',
    truth: 'all alive',
    engines: ['B'],
  },
  {
    id: 'S8',
    title: 'overloaded host',
    happens: 'all nodes of one host starve at the same moments',
    truth: 'all alive',
    engines: ['A', 'B', 'C'],
  },
  {
    id: 'S9',
    title: 'one bad link',
    happens: 'nothing passes between two nodes, one way or both; everybody else reaches them',
    truth: 'both alive; the link is bad',
    engines: ['B'],
  },
  {
    id: 'S10',
    title: 'flapping links',
    happens: 'one node of 50 hears nothing and hears again, by turns of 20 s, 5 s, 2 s and 0.2 s',
    truth: 'one decision about it, which stands',
    engines: ['B'],
  },
  {
    id: 'S11',
    title: 'heavy loss at a few',
    happens: '1 % of the nodes lose 80 % of what they send, or of what they should receive',
    truth: 'these are faulty, and stay out',
    engines: ['B'],
  },
  {
    id: 'S12',
    title: 'kinds of crashes',
    happens: 'killed, stopped, without power, or cut off: with and without a word from the kernel',
    truth: 'dead',
    engines: ['B', 'C'],
  },
  {
    id: 'S13',
    title: 'clocks jump',
    happens: 'wall clocks step by an hour, clocks drift, machines sleep and wake up',
    truth: 'all alive',
    engines: ['A', 'B'],
  },
  {
    id: 'S14',
    title: 'a rack vanishes',
    happens: 'one node in 25 is gone within 0.2 s',
    truth: 'these are dead, and one change of view says so',
    engines: ['B'],
  },
  {
    id: 'S15',
    title: 'rolling restart',
    happens: 'nodes restart at their address one by one, some faster than any detector',
    truth: 'old incarnations dead, all others alive',
    engines: ['B'],
  },
  {
    id: 'S16',
    title: 'a new version',
    happens: 'every 20 s one node in ten restarts, all at one moment',
    truth: 'old incarnations dead, all others alive',
    engines: ['B'],
  },
  {
    id: 'S17',
    title: 'accepts, never reads',
    happens: 'the connection stands and its buffers are full: the peer takes nothing in',
    truth: 'as good as dead',
    engines: ['B', 'C'],
  },
  {
    id: 'S18',
    title: 'dead application',
    happens: "the subject's JavaScript loop never returns, while its native thread answers",
    truth: 'stalled first, unreachable in the end',
    engines: ['B', 'C'],
  },
] as const satisfies readonly Scenario[]

export type ScenarioId = (typeof SCENARIOS)[number]['id']
