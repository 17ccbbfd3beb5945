/** Converts the clusters of a custom scenario to experiments on simulated clusters (`../protocols/`). */

import type { Experiment } from '../protocols/experiment.js'
import { ALL, type Testbed } from '../protocols/testbed.js'
import type { CustomScenario, Fault } from './scenario.js'

export function customExperiments(
  { name: scenario, clusters }: CustomScenario,
  quick: boolean,
): Experiment[] {
  return clusters.map(({ name, size, runs, durationMs, removes, delay, faults }) => ({
    scenario,
    parameters: { name },
    size,
    runs: quick ? 1 : runs,
    removes,
    aim: faults.some(({ faulty }) => faulty.length > 0) ? 'fast' : 'accurate',
    levels: ['node', 'cluster'],
    happen: (testbed, random) => {
      testbed.delay(delay)
      // Randomise the heartbeat phase at which faults occur.
      testbed.clock.runFor(1000 * random())
      const injector = new FaultInjector(testbed)
      for (const fault of faults) testbed.clock.schedule(fault.atMs, () => injector.begin(fault))
      testbed.clock.runFor(durationMs)
    },
  }))
}

/** Applies faults that may overlap. Ending one fault leaves the others in effect. */
class FaultInjector {
  private readonly dead = new Set<number>()
  private readonly linkFaults = new Set<Fault>()
  /** The end of the current pause, by fault kind and node. */
  private readonly pausedUntilMs = new Map<string, number>()

  constructor(private readonly testbed: Testbed) {}

  begin(fault: Fault): void {
    const { clock, meter } = this.testbed
    if (fault.do === 'kill' || fault.do === 'crash') {
      for (const node of fault.nodes) this.crashNode(node, fault.do === 'kill' ? 'killed' : 'silent')
      return
    }
    for (const node of fault.faulty) meter.markFailed(node)
    const forMs = fault.forMs ?? Number.MAX_SAFE_INTEGER
    if (fault.do === 'cut' || fault.do === 'lose') this.degradeLinks(fault, forMs)
    else for (const node of fault.nodes) this.pause(fault.do, node, clock.nowMs() + forMs)
    if (fault.everyMs !== undefined) clock.schedule(fault.everyMs, () => this.begin(fault))
  }

  private crashNode(node: number, how: 'killed' | 'silent'): void {
    if (this.dead.has(node)) return
    this.dead.add(node)
    this.testbed.crash(node, how)
    if (how === 'silent') this.linkFaults.add({ ...SILENCE, from: [node] }).add({ ...SILENCE, to: [node] })
  }

  /** Pauses a node. If it is already paused, the pause is extended to `untilMs`. */
  private pause(kind: 'freeze' | 'blockLoop', node: number, untilMs: number): void {
    const { clock } = this.testbed
    const key = `${kind} ${node}`
    const pauseLeftMs = (this.pausedUntilMs.get(key) ?? 0) - clock.nowMs()
    if (this.dead.has(node) || untilMs <= clock.nowMs() + Math.max(0, pauseLeftMs)) return
    if (pauseLeftMs > 0) return void clock.schedule(pauseLeftMs, () => this.pause(kind, node, untilMs))
    this.pausedUntilMs.set(key, untilMs)
    this.testbed[kind](node, untilMs - clock.nowMs())
  }

  private degradeLinks(fault: Fault, forMs: number): void {
    this.linkFaults.add(fault)
    this.applyLinkFaults()
    this.testbed.clock.schedule(forMs, () => {
      this.linkFaults.delete(fault)
      for (const [from, to] of linksOf(fault)) this.testbed.heal(from, to)
      this.applyLinkFaults()
    })
  }

  /** Applies the active network faults. The highest loss rate on a link wins. */
  private applyLinkFaults(): void {
    const { testbed } = this
    for (const fault of [...this.linkFaults].sort((a, b) => a.probability - b.probability))
      for (const [from, to] of linksOf(fault))
        if (fault.probability === 1) testbed.cut(from, to)
        else testbed.lose(from, to, fault.probability)
  }
}

function linksOf({ from = [ALL], to = [ALL] }: Fault): (readonly [number, number])[] {
  return from.flatMap((sender) => to.map((receiver) => [sender, receiver] as const))
}

/** Keeps a crashed machine disconnected when other faults heal. */
const SILENCE: Fault = {
  do: 'cut',
  atMs: 0,
  forMs: undefined,
  everyMs: undefined,
  nodes: [],
  from: undefined,
  to: undefined,
  probability: 1,
  faulty: [],
}
