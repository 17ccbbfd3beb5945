/** Joins the nodes of one process and runs the user's program and the generated calls on them. */
import { setMaxListeners } from 'node:events'
import { dirname } from 'node:path'
import { joinAsMember } from '../../cluster/join-as-member.js'
import type { Membership } from '../../cluster/membership.js'
import type { JoinOptions } from '../../index.js'
import type { Cluster } from '../../node/skein-node.js'
import type { ProgramContext } from '../../subpaths/load.js'
import { Deferred } from '../../time/deferred.js'
import type { JoinTerms, NodePlace } from './host-protocol.js'
import { TRAFFIC_TOPIC } from './host-traffic.js'
import { factsOf, importSkein, nodeOptions } from './setup/node-options.js'
import { hasWholeNodes } from './setup/node-setup.js'
import type { Brought } from './setup/program.js'
import { type Line, openLine } from './work/built-in-flows.js'
import { Callers, Desk } from './work/callers.js'
import type { Journal } from './work/journal.js'
import { testClockMs } from './work/test-clock.js'

export interface Joined {
  readonly cluster: Membership
  /** Stops new calls on this node and resolves when its open calls have finished. */
  drained(): Promise<void>
}

export class HostWork {
  private readonly callers: Callers
  private readonly failure = new Deferred<never>()

  constructor(
    private readonly terms: JoinTerms,
    private readonly brought: Brought,
    readonly journal: Journal,
  ) {
    this.callers = new Callers(journal, terms.process)
    this.failure.promise.catch(() => {})
  }

  /** Rejects if a node fails to join or the program throws. */
  get failed(): Promise<never> {
    return this.failure.promise
  }

  fail(error: unknown): void {
    this.failure.reject(error)
  }

  /** Returns the parent directories that the test creates for these nodes' `dataDir`. */
  foldersOf(places: readonly NodePlace[]): readonly string[] {
    const folders = places.flatMap((place) => nodeOptions(place, this.terms, this.brought).dataDir ?? [])
    return [...new Set(folders.map((folder) => dirname(folder)))]
  }

  /** Starts generating this share of all calls. */
  call(share: number): void {
    this.callers.start(this.brought.flows, share)
  }

  async join(place: NodePlace): Promise<Joined> {
    const options = nodeOptions(place, this.terms, this.brought)
    const node = hasWholeNodes(this.terms.setup)
      ? await this.joinWhole(place, options)
      : { cluster: await joinAsMember(options), drained: async () => {} }
    node.cluster.handle(TRAFFIC_TOPIC, () => undefined)
    this.noteJoin(node.cluster)
    node.cluster.on('rejoined', () => this.noteJoin(node.cluster))
    return node
  }

  private async joinWhole(place: NodePlace, options: JoinOptions): Promise<Joined> {
    const { brought, callers } = this
    const { joinCluster } = await importSkein()
    const ended = new AbortController()
    setMaxListeners(0, ended.signal)
    const context = this.contextOf(place, ended.signal)
    const lines = new Map<string, Line>()
    const setup = async (cluster: Cluster): Promise<void> => {
      await options.setup?.(cluster)
      await brought.setup?.(cluster, context)
      this.openLines(lines, cluster, context)
    }
    const cluster = await joinCluster({ ...options, setup }).catch((error: unknown) => {
      ended.abort()
      throw error
    })
    const desk = new Desk(lines)
    callers.add(desk)
    cluster.on('rejoining', () => callers.remove(desk))
    cluster.on('rejoined', () => callers.add(desk))
    cluster.on('closed', () => {
      callers.remove(desk)
      ended.abort()
    })
    void this.run(cluster, context)
    const drained = (): Promise<void> => {
      callers.remove(desk)
      return desk.drained()
    }
    return { cluster, drained }
  }

  private openLines(lines: Map<string, Line>, cluster: Cluster, context: ProgramContext): void {
    const { brought, journal } = this
    for (const flow of brought.flows) {
      const ofProgram = { call: () => brought.calls.get(flow.name)!(cluster, context) }
      lines.set(
        flow.name,
        flow.kind === 'call' ? ofProgram : openLine(flow, { ...context, cluster, journal }),
      )
    }
  }

  /** Runs the program's default export. Ignores errors thrown after its node has closed. */
  private async run(cluster: Cluster, context: ProgramContext): Promise<void> {
    try {
      await this.brought.run?.(cluster, context)
    } catch (cause) {
      const isEnd = context.signal.aborted || (cause as { code?: string } | null)?.code === 'ERR_SKEIN_CLOSED'
      const told = cause instanceof Error ? cause.stack : String(cause)
      if (!isEnd) this.fail(new Error(`the program threw on ${context.nodeId}: ${told}`, { cause }))
    }
  }

  private contextOf(place: NodePlace, signal: AbortSignal): ProgramContext {
    return {
      ...factsOf(place, this.terms),
      signal,
      measure: (name, call) => this.callers.measure(name, this.terms.setup.lateMs, call),
      count: (name, by = 1) => this.journal.count(name, by),
    }
  }

  private noteJoin({ self: { nodeId, uid } }: Membership): void {
    this.journal.happened({ type: 'joined', atMs: testClockMs(), nodeId, uid })
  }
}
