/** Measures the CPU, memory, file descriptors, traffic, work and event loop lag of a node process. */
import { statSync } from 'node:fs'
import { type IntervalHistogram, monitorEventLoopDelay } from 'node:perf_hooks'
import type { Membership } from '../../cluster/membership.js'
import { sharedClockMs } from '../live/shared-clock.js'
import { sumWork, workBetween } from '../report/work-per-node.js'
import type { CpuAccounts } from './dilation/cpu-accounts.js'
import type { HostCosts, NodeTraffic, Pulse } from './host-protocol.js'
import { MessageMeter } from './message-meter.js'

/** Sampling interval for lag. At 10 ms sampling costs as much as three nodes; at 50 ms, a third of one. */
const LAG_RESOLUTION_MS = { many: 50, few: 250 }
/** Reading the counters of 1,000 nodes every second would take half a core, so pulses read them in turns. */
const NODES_PER_PULSE = 32
/** The baseline before any node starts. */
const BASELINE_DESCRIPTORS = openDescriptors()
const BASELINE_RSS_KIB = rssKiB()

type Counters = ReturnType<Membership['counters']>

export class CostMeter {
  private lag: IntervalHistogram | undefined
  private lagResolutionMs = 0
  private startedMs = sharedClockMs()
  private cpuAtStartMs = cpuMs()
  private descriptorsMax = 0
  private atStart = new Map<Membership, Counters>()
  private readonly messages = new WeakMap<Membership, number>()
  private readonly messageMeter = new MessageMeter()
  private pulses = 0

  constructor(
    private readonly nodes: ReadonlySet<Membership>,
    private readonly accounts: CpuAccounts | undefined,
  ) {
    this.messageMeter.install()
  }

  /** Starts measuring event loop lag, at a finer resolution if the process has many nodes. */
  watchLoop(hasMany: boolean): void {
    this.lag?.disable()
    this.lagResolutionMs = hasMany ? LAG_RESOLUTION_MS.many : LAG_RESOLUTION_MS.few
    this.lag = monitorEventLoopDelay({ resolution: this.lagResolutionMs })
    this.lag.enable()
  }

  begin(): void {
    this.startedMs = sharedClockMs()
    this.cpuAtStartMs = cpuMs()
    this.accounts?.begin()
    this.messageMeter.begin()
    this.lag?.reset()
    this.descriptorsMax = 0
    this.atStart = new Map([...this.nodes].map((node) => [node, node.counters()]))
  }

  /** Updates the peak descriptor count. */
  sample(): void {
    this.descriptorsMax = Math.max(this.descriptorsMax, openDescriptors() - BASELINE_DESCRIPTORS)
  }

  costs(): HostCosts {
    this.sample()
    const readings = [...this.nodes].map(
      (node) => [this.atStart.get(node) ?? {}, node.counters(), node.self.nodeId] as const,
    )
    return {
      elapsedMs: sharedClockMs() - this.startedMs,
      cpuMs: cpuMs() - this.cpuAtStartMs,
      rssKiB: rssKiB(),
      ownRssKiB: BASELINE_RSS_KIB,
      descriptors: openDescriptors() - BASELINE_DESCRIPTORS,
      descriptorsMax: this.descriptorsMax,
      loopLagP99Ms: this.loopLagP99Ms(),
      nodes: readings.map(([before, after, nodeId]) => ({ nodeId, ...trafficBetween(before, after) })),
      messageBytes: this.messageMeter.bytes(),
      work: sumWork(readings.map(([before, after]) => workBetween(before, after))),
      busiestNode: this.accounts?.busiest(),
      sustained: this.accounts?.sustained(),
    }
  }

  /**
   * Returns a sample for the progress line. Nodes that are not read this time contribute their last count.
   */
  pulse(): Omit<Pulse, 'nodes' | 'agreeing'> {
    const turns = Math.ceil(this.nodes.size / NODES_PER_PULSE)
    let [messages, turn] = [0, this.pulses++]
    for (const node of this.nodes) {
      if (turn++ % turns === 0) this.messages.set(node, trafficBetween({}, node.counters()).messages)
      messages += this.messages.get(node) ?? 0
    }
    return { cpuMs: cpuMs(), rssKiB: rssKiB(), messages, loopLagP99Ms: this.loopLagP99Ms() }
  }

  private loopLagP99Ms(): number {
    if (this.lag === undefined) return 0
    return Math.max(0, this.lag.percentile(99) / 1e6 - this.lagResolutionMs)
  }
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

function rssKiB(): number {
  return process.memoryUsage.rss() / 1024
}

/**
 * Returns 0 if the system does not report the count. Listing the directory would cost as much as 100
 * heartbeats.
 */
function openDescriptors(): number {
  try {
    return statSync('/proc/self/fd').size
  } catch {
    return 0
  }
}

/** `framesOut` covers the control links: heartbeats, gossip and handshakes. */
function trafficBetween(before: Counters, after: Counters): Omit<NodeTraffic, 'nodeId'> {
  const increaseOf = (name: string): number => (after[name] ?? 0) - (before[name] ?? 0)
  return {
    bytes: increaseOf('bytesOut'),
    messages: increaseOf('framesOut') + increaseOf('messagesOut'),
    beats: increaseOf('beatsOut') + increaseOf('echoesOut'),
    gossip: increaseOf('effects.send'),
    sent: increaseOf('messagesOut'),
    received: increaseOf('messagesIn'),
  }
}
