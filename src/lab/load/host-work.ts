/**
 * Joins the nodes of one process and runs the user's program and the generated calls on them. The program is
 * the user's module (`setup/program.ts`). A flow is one named stream of generated calls (`work/flows.ts`).
 */
import { setMaxListeners } from 'node:events'
import { dirname } from 'node:path'
import { isSkeinError } from '../../base/errors.js'
import type { InvalidOptionError } from '../../base/options/invalid-option.js'
import { Deferred } from '../../base/time/deferred.js'
import { joinAsMember } from '../../cluster/join-as-member.js'
import type { Membership } from '../../cluster/membership.js'
import type { JoinOptions } from '../../node/index.js'
import type { Cluster } from '../../node/skein-node.js'
import { LiveFailure } from '../live/live-failure.js'
import type { CpuAccounts } from './dilation/cpu-accounts.js'
import type { NodePlace, Prepared, ProcessConfig } from './host-protocol.js'
import { TRAFFIC_TOPIC } from './host-traffic.js'
import type { ProgramContext } from './index.js'
import { checkCertificate } from './setup/certificates.js'
import { factsOf, importSkein, nodeOptions } from './setup/node-options.js'
import { needsServices } from './setup/node-setup.js'
import type { UserModules } from './setup/program.js'
import { type FlowClient, openFlow } from './work/built-in-flows.js'
import { Callers, CallSource } from './work/callers.js'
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
    private readonly terms: ProcessConfig,
    private readonly modules: UserModules,
    readonly journal: Journal,
    private readonly accounts: CpuAccounts | undefined,
  ) {
    this.callers = new Callers(journal, terms.process)
    this.failure.promise.catch(() => {})
  }

  /** Rejects if a node fails its first join or the program throws. */
  get failed(): Promise<never> {
    return this.failure.promise
  }

  fail(nodeId: string, during: 'nodeStart' | 'program', cause: unknown): void {
    this.failure.reject(nodeFailure(nodeId, during, cause))
  }

  /** Throws `LiveFailure` if peers would reject the certificate of one of these nodes. */
  prepare(places: readonly NodePlace[]): Omit<Prepared, 'digest'> {
    const all = places.map((place) => nodeOptions(place, this.terms, this.modules))
    if (this.terms.nodesMax > 1) for (const [i, { tls }] of all.entries()) checkCertificate(places[i]!, tls)
    return {
      folders: [...new Set(all.flatMap(({ dataDir }) => (dataDir ? dirname(dataDir) : [])))],
      roles: all.map(({ roles = [] }) => roles),
    }
  }

  /** Starts generating this share of all calls. */
  call(share: number): void {
    this.callers.start(this.modules.flows, share)
  }

  async join(place: NodePlace): Promise<Joined> {
    this.accounts?.enter(this.accounts.of(place.nodeId))
    const options = nodeOptions(place, this.terms, this.modules)
    const node = needsServices(this.terms.setup)
      ? await this.joinWithServices(place, options)
      : { cluster: await joinAsMember(options), drained: async () => {} }
    node.cluster.handle(TRAFFIC_TOPIC, () => undefined)
    this.noteJoin(node.cluster)
    node.cluster.on('rejoined', () => this.noteJoin(node.cluster))
    return node
  }

  private async joinWithServices(place: NodePlace, options: JoinOptions): Promise<Joined> {
    const { modules, callers } = this
    const { joinCluster } = await importSkein()
    const ended = new AbortController()
    setMaxListeners(0, ended.signal)
    const context = this.contextOf(place, ended.signal)
    const flowClients = new Map<string, FlowClient>()
    const setup = async (cluster: Cluster): Promise<void> => {
      await options.setup?.(cluster)
      await modules.setup?.(cluster, context)
      this.openFlows(flowClients, cluster, context)
    }
    const cluster = await joinCluster({ ...options, setup }).catch((error: unknown) => {
      ended.abort()
      throw error
    })
    const source = new CallSource(flowClients, () => this.accounts?.enter(this.accounts.of(place.nodeId)))
    callers.add(source)
    cluster.on('rejoining', () => callers.remove(source))
    cluster.on('rejoined', () => callers.add(source))
    cluster.on('closed', () => {
      callers.remove(source)
      ended.abort()
    })
    void this.run(cluster, context)
    const drained = (): Promise<void> => {
      callers.remove(source)
      return source.drained()
    }
    return { cluster, drained }
  }

  private openFlows(flowClients: Map<string, FlowClient>, cluster: Cluster, context: ProgramContext): void {
    const { modules, journal } = this
    for (const flow of modules.flows) {
      const ofProgram = { call: () => modules.calls.get(flow.name)!(cluster, context) }
      flowClients.set(
        flow.name,
        flow.kind === 'call' ? ofProgram : openFlow(flow, { ...context, cluster, journal }),
      )
    }
  }

  /** Runs the program's default export. Ignores errors thrown after its node has closed. */
  private async run(cluster: Cluster, context: ProgramContext): Promise<void> {
    try {
      await this.modules.run?.(cluster, context)
    } catch (cause) {
      const isAfterClose =
        context.signal.aborted || (cause as { code?: string } | null)?.code === 'ERR_SKEIN_CLOSED'
      if (!isAfterClose) this.fail(context.nodeId, 'program', cause)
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

function nodeFailure(nodeId: string, during: 'nodeStart' | 'program', cause: unknown): LiveFailure {
  if (isSkeinError(cause)) {
    const { path, value, expectation } = cause as InvalidOptionError
    if ((path === 'snapshot' || path === 'durable') && expectation.includes('dataDir'))
      return new LiveFailure(`the program persists "${value}", but ${nodeId} has no storage`, 'noStorage')
    if (during === 'nodeStart')
      return new LiveFailure(`${nodeId} could not start: ${cause.code}: ${cause.message}`, during)
  }
  // At the start, an error that is not skein's comes from the program's `setup`.
  const stack = (cause as Error | undefined)?.stack ?? String(cause)
  return new LiveFailure(`the program threw on ${nodeId}: ${stack}`, 'program')
}
