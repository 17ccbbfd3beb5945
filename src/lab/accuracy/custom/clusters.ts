/** Converts the clusters of a custom scenario to engine B experiments. */

import type { Play } from '../protocols/experiment.js'
import { ALL, type Arena } from '../protocols/testbed.js'
import type { Fault, OwnScenario } from './scenario.js'

export function ownPlays({ name: scenario, clusters }: OwnScenario, quick: boolean): Play[] {
  return clusters.map(({ name, size, runs, durationMs, removes, delay, faults }) => ({
    scenario,
    parameters: { name },
    size,
    runs: quick ? 1 : runs,
    removes,
    aim: faults.some(({ faulty }) => faulty.length > 0) ? 'fast' : 'patient',
    levels: ['node', 'cluster'],
    happen: (arena, random) => {
      arena.delay(delay)
      // Randomise the heartbeat phase at which faults occur.
      arena.clock.runFor(1000 * random())
      const stage = new Stage(arena)
      for (const fault of faults) arena.clock.schedule(fault.atMs, () => stage.begin(fault))
      arena.clock.runFor(durationMs)
    },
  }))
}

/** Applies faults that may overlap. Ending one fault leaves the others in effect. */
class Stage {
  private readonly dead = new Set<number>()
  private readonly ofWays = new Set<Fault>()
  /** The end of the current pause, by fault kind and node. */
  private readonly stillUntilMs = new Map<string, number>()

  constructor(private readonly arena: Arena) {}

  begin(fault: Fault): void {
    const { clock, meter } = this.arena
    if (fault.do === 'kill' || fault.do === 'crash') {
      for (const node of fault.nodes) this.end(node, fault.do === 'kill' ? 'killed' : 'silent')
      return
    }
    for (const node of fault.faulty) meter.condemn(node)
    const forMs = fault.forMs ?? Number.MAX_SAFE_INTEGER
    if (fault.do === 'cut' || fault.do === 'lose') this.spoil(fault, forMs)
    else for (const node of fault.nodes) this.stop(fault.do, node, clock.nowMs() + forMs)
    if (fault.everyMs !== undefined) clock.schedule(fault.everyMs, () => this.begin(fault))
  }

  private end(node: number, how: 'killed' | 'silent'): void {
    if (this.dead.has(node)) return
    this.dead.add(node)
    this.arena.crash(node, how)
    if (how === 'silent') this.ofWays.add({ ...SILENCE, from: [node] }).add({ ...SILENCE, to: [node] })
  }

  /** Pauses a node. If it is already paused, the new pause follows the current one. */
  private stop(kind: 'freeze' | 'blockLoop', node: number, untilMs: number): void {
    const { clock } = this.arena
    const key = `${kind} ${node}`
    const busyMs = (this.stillUntilMs.get(key) ?? 0) - clock.nowMs()
    if (this.dead.has(node) || untilMs <= clock.nowMs() + Math.max(0, busyMs)) return
    if (busyMs > 0) return void clock.schedule(busyMs, () => this.stop(kind, node, untilMs))
    this.stillUntilMs.set(key, untilMs)
    this.arena[kind](node, untilMs - clock.nowMs())
  }

  private spoil(fault: Fault, forMs: number): void {
    this.ofWays.add(fault)
    this.applyWays()
    this.arena.clock.schedule(forMs, () => {
      this.ofWays.delete(fault)
      for (const [from, to] of waysOf(fault)) this.arena.heal(from, to)
      this.applyWays()
    })
  }

  /** Applies the active network faults. The highest loss rate on a link wins. */
  private applyWays(): void {
    const { arena } = this
    for (const fault of [...this.ofWays].sort((a, b) => a.probability - b.probability))
      for (const [from, to] of waysOf(fault))
        if (fault.probability === 1) arena.cut(from, to)
        else arena.lose(from, to, fault.probability)
  }
}

function waysOf({ from = [ALL], to = [ALL] }: Fault): (readonly [number, number])[] {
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
