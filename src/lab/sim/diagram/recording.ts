/**
 * Records a run for its diagram: incarnations, how other nodes saw them, faults and decisions. The recorder
 * implements `Rule` only to receive the run's steps. It checks nothing.
 */
import type { Uid } from '../../../base/address.js'
import type { ClusterEvent, MemberStatus, RowStatus } from '../../../membership/model/model.js'
import type { Fault } from '../plan/plan.js'
import type { Rule, Step, Violation } from '../rules/rule.js'
import type { Run } from '../run-plan.js'
import type { SimNode } from '../simulation.js'

export interface Span {
  readonly fromMs: number
  /** Infinity while it lasts. */
  readonly toMs: number
}

/** How many other nodes list an incarnation with each status and reachability, from `atMs` on. */
export interface PeerView {
  readonly atMs: number
  readonly others: number
  readonly status: Readonly<Partial<Record<MemberStatus, number>>>
  readonly reachability: Readonly<Partial<Record<RowStatus, number>>>
}

/** One incarnation. */
export interface Life extends Span {
  readonly uid: Uid
  readonly nodeId: string
  readonly port: number
  /** `crashed`, or why its membership ended; undefined while it runs. */
  readonly end: string | undefined
  readonly views: readonly PeerView[]
  /** The periods in which it was paused or its event loop was blocked. */
  readonly halts: readonly Span[]
}

export interface Act {
  readonly atMs: number
  readonly kind: 'decision' | 'leader' | 'operator'
  readonly by: Uid
  readonly on: readonly Uid[]
  readonly what: string
}

export interface Injected extends Span {
  readonly fault: Fault
  /** It did less than the plan says. */
  readonly isSkipped?: boolean
}

export interface Recording {
  readonly title: string
  readonly endMs: number
  /** In the order of their start. */
  readonly lives: readonly Life[]
  readonly faults: readonly Injected[]
  readonly acts: readonly Act[]
  readonly violation: { readonly atMs: number; readonly rule: string; readonly detail: string } | undefined
}

type Open<T extends Span> = Omit<T, 'toMs'> & { toMs: number }

const LEADERS_ACTS: Readonly<Partial<Record<ClusterEvent['type'], string>>> = {
  memberWeaklyUp: 'weaklyUp',
  memberUp: 'up',
  memberExited: 'exiting',
  memberRemoved: 'removed',
}

export class Recorder implements Rule {
  readonly name = 'recorder'
  private readonly views = new Map<SimNode, PeerView[]>()
  private readonly halts = new Map<SimNode, Open<Span>[]>()
  private readonly ends = new Map<SimNode, number>()
  private readonly starts = new Map<SimNode, number>()
  private readonly acts: Act[] = []
  /** Status changes already recorded. The first node to publish one is taken as the leader. */
  private readonly recordedChanges = new Set<string>()

  constructor(private readonly run: Run) {}

  step({ node, inputs, events, before, after }: Step): void {
    const atMs = this.run.sim.nowMs
    for (const input of inputs)
      if (input.type === 'down' || input.type === 'leave')
        this.acts.push({ atMs, kind: 'operator', by: node.uid, on: [input.uid], what: input.type })
    for (const event of events) this.noteAct(atMs, node, event)
    if (before !== after) this.sampleViews()
  }

  tick(): void {
    this.sampleViews()
  }

  truthChanged(): void {
    const { sim } = this.run
    const atMs = sim.nowMs
    for (const node of sim.nodes) {
      const halts = this.halts.get(node) ?? []
      this.halts.set(node, halts)
      const last = halts.at(-1)
      const hasOpenHalt = last?.toMs === Number.POSITIVE_INFINITY
      const isFrozen = node.frozen && node.ended === undefined
      if (isFrozen && !hasOpenHalt) halts.push({ fromMs: atMs, toMs: Number.POSITIVE_INFINITY })
      if (!isFrozen && hasOpenHalt && last !== undefined) last.toMs = atMs
    }
    this.sampleViews()
  }

  finish(title: string, violation: Violation | undefined): Recording {
    const { sim, injector } = this.run
    const endMs = sim.nowMs
    this.sampleViews()
    return {
      title,
      endMs,
      lives: sim.nodes.map((node) => ({
        uid: node.uid,
        nodeId: node.nodeId,
        port: node.address.port,
        end: node.ended,
        fromMs: this.starts.get(node) ?? endMs,
        toMs: this.ends.get(node) ?? Number.POSITIVE_INFINITY,
        views: this.views.get(node) ?? [],
        halts: this.halts.get(node) ?? [],
      })),
      faults: [...injector.begun].map(([fault, span]) => ({
        fault,
        ...span,
        isSkipped: injector.skipReasons.has(fault),
      })),
      acts: this.acts,
      violation: violation && { atMs: endMs, rule: violation.rule, detail: violation.detail },
    }
  }

  private noteAct(atMs: number, node: SimNode, event: ClusterEvent): void {
    if (event.type === 'downingDecision') {
      const on = event.down.map((m) => m.uid)
      this.acts.push({ atMs, kind: 'decision', by: node.uid, on, what: event.decision })
    }
    const what = LEADERS_ACTS[event.type]
    if (what === undefined || !('member' in event)) return
    const key = `${event.member.uid} ${what}`
    if (this.recordedChanges.has(key)) return
    this.recordedChanges.add(key)
    this.acts.push({ atMs, kind: 'leader', by: node.uid, on: [event.member.uid], what })
  }

  private sampleViews(): void {
    const { sim } = this.run
    const running = sim.nodes.filter((node) => node.ended === undefined)
    for (const node of sim.nodes) {
      if (!this.starts.has(node)) this.starts.set(node, sim.nowMs)
      if (node.ended !== undefined && !this.ends.has(node)) this.ends.set(node, sim.nowMs)
      const views = this.views.get(node) ?? []
      this.views.set(node, views)
      const view = peerViewOf(node, running, sim.nowMs)
      if (!sameView(views.at(-1), view)) views.push(view)
    }
  }
}

/** A node that runs alone is its own observer. */
function peerViewOf({ uid }: SimNode, running: readonly SimNode[], atMs: number): PeerView {
  const others = running.filter((node) => node.uid !== uid)
  const observers = others.length > 0 ? others : running
  const status: Partial<Record<MemberStatus, number>> = {}
  const reachability: Partial<Record<RowStatus, number>> = {}
  for (const { state } of observers) {
    const member = state.members.find((m) => m.uid === uid)
    if (member === undefined) continue
    status[member.status] = (status[member.status] ?? 0) + 1
    reachability[member.reachability] = (reachability[member.reachability] ?? 0) + 1
  }
  return { atMs, others: observers.length, status, reachability }
}

function sameView(a: PeerView | undefined, b: PeerView): boolean {
  return a !== undefined && JSON.stringify({ ...a, atMs: 0 }) === JSON.stringify({ ...b, atMs: 0 })
}
