/**
 * Controls the node processes of a load test: starts them, sends commands and signals, and collects results.
 * A `LoadHost` is one such process, whereas its field `host` is the index of its machine. Durations are
 * in cluster time.
 */
import { randomBytes } from 'node:crypto'
import type { Uid } from '../../base/address.js'
import { Deferred } from '../../base/time/deferred.js'
import { LiveFailure } from '../live/live-failure.js'
import { DEADLINE_GRACE_MS, Deadline } from './deadline.js'
import type { ClusterTime, Elapsed } from './dilation/cluster-time.js'
import type {
  Collected,
  HostAnswer,
  HostCommand,
  NodePlace,
  ProcessConfig,
  Pulse,
  Timeouts,
} from './host-protocol.js'
import type { Placement } from './layout.js'
import type { Environment, NodeProcess } from './machines/environment.js'
import type { Expectation } from './observer.js'
import { hasWork, type SetupFacts } from './setup/node-setup.js'
import { Ledger } from './work/ledger.js'

/** Minimum default timeout of one command. The deadline of the current step usually expires first. */
const ANSWER_TIMEOUT_MS = 180_000
/** Interval at which to check for restarted nodes while waiting for convergence. */
const ROSTER_EVERY_MS = 1000
/** Interval at which to drain the journals, which bounds the size of a reply. */
const DRAIN_EVERY_MS = 1000

/** The properties of a process that survive its restart. */
export interface HostSpec extends Placement {
  readonly name: string
  readonly places: readonly NodePlace[]
  /** The first `seeds` nodes are seeds. */
  readonly seeds: number
  readonly victimsOf?: string | undefined
}

export interface LoadHost extends HostSpec {
  readonly process: NodeProcess
  /** The current incarnations in this process. */
  uids: readonly Uid[]
  /** The nodes that have not left for good, in the order of `uids`. */
  nodes: readonly { readonly roles: readonly string[]; readonly isSeed: boolean }[]
  /** True while the process is paused and cannot answer. */
  isStopped: boolean
}

export interface HostMeasurement {
  readonly host: LoadHost
  readonly collected: Collected
}

export class LoadCluster {
  /** When the view of any node last changed, as of the end of `agree`. */
  viewChangedMs = 0
  readonly deadline: Deadline
  readonly ledger: Ledger
  /** The expected cluster size. */
  members = 0
  /** The time since `begin`. */
  elapsed: () => Elapsed
  readonly #processConfig: Omit<ProcessConfig, 'host' | 'process'>
  readonly #facts: SetupFacts
  readonly #environment: Environment
  readonly #hosts = new Set<LoadHost>()
  /** Rejects if a process exits unexpectedly, a machine is lost, or the test times out or is interrupted. */
  readonly #aborted = new Deferred<never>()
  readonly #journalTimer: NodeJS.Timeout | undefined
  /** Processes with a pending journal request. */
  readonly #pendingDrains = new Set<LoadHost>()
  /** Processes that were paused since their journal was last drained. */
  readonly #resumed = new Set<LoadHost>()
  #expectation: ((host: LoadHost) => Expectation) | undefined
  #processes = 0
  /** The latest measurements of each process since `begin`. */
  #checkpoints = new Map<LoadHost, Collected>()
  /** Processes that have not answered a checkpoint request yet. */
  readonly #unresponsive = new Set<LoadHost>()

  /** Aborting `signal` rejects all pending operations. */
  constructor(
    terms: Omit<ProcessConfig, 'host' | 'process'>,
    facts: SetupFacts,
    environment: Environment,
    signal: AbortSignal,
    timeoutMs: number,
    readonly time: ClusterTime,
  ) {
    this.deadline = new Deadline(timeoutMs, time, {
      checkpoint: () => this.#checkpoint(),
      expired: this.#aborted.reject,
    })
    this.elapsed = time.stopwatch()
    this.#processConfig = { ...terms, secret: randomBytes(32).toString('hex') }
    this.members = terms.nodes
    this.#facts = facts
    this.#environment = environment
    this.ledger = new Ledger(facts.flows)
    this.#aborted.promise.catch(() => {})
    environment.failed.catch(this.#aborted.reject)
    const interrupt = () => this.#aborted.reject(new LiveFailure('interrupted', 'interrupted'))
    if (signal.aborted) interrupt()
    else signal.addEventListener('abort', interrupt, { once: true })
    if (hasWork(terms.setup))
      this.#journalTimer = setInterval(() => this.#drainInBackground(), DRAIN_EVERY_MS)
  }

  /** The processes in start order. */
  get hosts(): readonly LoadHost[] {
    return [...this.#hosts]
  }

  /** The current incarnations, including those in stopped processes but not in killed ones. */
  get uids(): readonly Uid[] {
    return this.hosts.flatMap(({ uids }) => uids)
  }

  /** Starts a process without nodes. Resolves when it has loaded the user's modules. */
  async addHost(spec: HostSpec): Promise<LoadHost> {
    const process = this.#environment.start(spec.name, spec)
    const host: LoadHost = { ...spec, process, uids: [], nodes: [], isStopped: false }
    const terms = { ...this.#processConfig, host: spec.host, process: ++this.#processes }
    const { digest, stalledAfterMs } = this.#facts
    const { prepared } = await this.ask(host, { cmd: 'prepare', nodes: spec.places, terms, stalledAfterMs })
    if (prepared!.digest !== digest)
      throw new LiveFailure(`${process.name} has a different program or settings module`, 'host')
    host.nodes = prepared!.roles.map((roles, i) => ({ roles, isSeed: i < spec.seeds }))
    this.#hosts.add(host)
    void process.ended.then(() => {
      if (this.#hosts.has(host)) this.#aborted.reject(new LiveFailure(`${process.name} exited unexpectedly`))
    })
    return host
  }

  /** Starts all nodes of these processes. Once they listen, resolves with the time of the last start. */
  async startNodes(hosts: readonly LoadHost[]): Promise<number> {
    const times = hosts.map(async (host) => {
      const { started } = await this.ask(host, { cmd: 'start', nodes: host.places })
      host.uids = started!.uids
      return started!.startedMs
    })
    return Math.max(...(await Promise.all(times)))
  }

  /** Resets the measurements in all processes that are not stopped. */
  async begin(): Promise<void> {
    this.#checkpoints = new Map()
    this.elapsed = this.time.stopwatch()
    await this.#askAll(({ host }) => ({ cmd: 'begin', offsetMs: this.#environment.offsetMs(host) }))
  }

  /**
   * Sets the view that each process should converge to. `agree` calls `expectationOf` again after node
   * restarts.
   */
  async expect(expectationOf: (host: LoadHost) => Expectation): Promise<void> {
    this.members = this.uids.length
    this.#expectation = expectationOf
    await this.#sendExpectation()
  }

  async excuse(uids: readonly Uid[]): Promise<void> {
    await this.#askAll(() => ({ cmd: 'excuse', uids }))
  }

  /**
   * Resolves with whether all nodes reached the expected view before `untilMs`. Agreement counts only if no
   * node has restarted meanwhile or is waiting to, because the view names incarnations.
   */
  async agree(untilMs: number): Promise<boolean> {
    let agreed: Promise<boolean> | undefined
    for (let leftMs = untilMs - this.time.nowMs(); leftMs > 0; leftMs = untilMs - this.time.nowMs()) {
      agreed ??= this.#askAll(() => ({ cmd: 'agree' }), Math.ceil(leftMs) + ROSTER_EVERY_MS).then(() => true)
      const hasAgreed = await this.#isWithin(Math.min(leftMs, ROSTER_EVERY_MS), agreed)
      const { isWhole, isChanged } = await this.#refreshIncarnations()
      if (hasAgreed && isWhole && !isChanged) return true
      if (hasAgreed || isChanged) agreed = undefined
      if (hasAgreed && !isWhole) await this.sleep(ROSTER_EVERY_MS)
    }
    return false
  }

  /** Returns the measurements already received, without waiting for any process. */
  lastCheckpoint(): { readonly measurements: readonly HostMeasurement[]; readonly unresponsive: number } {
    const measurements = [...this.#checkpoints].map(([host, collected]) => ({ host, collected }))
    return { measurements, unresponsive: this.#unresponsive.size }
  }

  async collect(): Promise<readonly HostMeasurement[]> {
    const hosts = this.#runningHosts
    const answers = await this.#askAll(() => ({ cmd: 'collect' }))
    return answers.map(({ collected }, i) => ({ host: hosts[i]!, collected: collected! }))
  }

  /** Drains the journals into the ledger. */
  async takeNotes(): Promise<void> {
    await Promise.all(this.#runningHosts.map((host) => this.#drainJournal(host, false)))
  }

  /**
   * Drains the journals of processes that are about to be killed. They block afterwards. Does nothing in a
   * test without a program or `--traffic`.
   */
  async takeLastNotes(hosts: readonly LoadHost[]): Promise<void> {
    if (this.#journalTimer === undefined) return
    for (const host of hosts) host.isStopped = true
    await Promise.all(hosts.map((host) => this.#drainJournal(host, true)))
  }

  /** Asks the running nodes, because their timeouts adapt. `freezeMs` is how long they tolerate a freeze. */
  async timeouts(): Promise<Timeouts & { readonly freezeMs: number }> {
    const all = (await this.#askAll(() => ({ cmd: 'timeouts' }))).map(({ timeouts }) => timeouts!)
    return {
      detectionMs: Math.max(0, ...all.map(({ detectionMs }) => detectionMs)),
      leaseMs: Math.max(0, ...all.map(({ leaseMs }) => leaseMs)),
      freezeMs: Number(this.#facts.settings['heartbeat.freezeToleranceMs']) || 0,
    }
  }

  async pulse(): Promise<readonly Pulse[]> {
    const answers = await this.#askAll(() => ({ cmd: 'pulse' }))
    return answers.map(({ pulse }) => pulse!)
  }

  /** Sends a command. Rejects with `LiveFailure` if the command fails or the test is aborted. */
  ask(
    { process }: LoadHost,
    command: HostCommand,
    timeoutMs = Math.max(ANSWER_TIMEOUT_MS, this.deadline.timeoutMs + 2 * DEADLINE_GRACE_MS),
  ): Promise<HostAnswer> {
    return Promise.race([this.#aborted.promise, process.ask(command, this.time.longestRealMs(timeoutMs))])
  }

  async sleep(ms: number): Promise<void> {
    await this.#isWithin(ms, this.#aborted.promise)
  }

  /** Pauses a process, including its native threads. Its sockets stay open. */
  stop(host: LoadHost): void {
    host.isStopped = true
    host.process.signal('SIGSTOP')
    this.ledger.signalled('stood', host.uids, this.time.nowMs())
  }

  resume(host: LoadHost): void {
    this.ledger.signalled('wentOn', host.uids, this.time.nowMs())
    host.process.signal('SIGCONT')
    this.#resumed.add(host)
    host.isStopped = false
  }

  /** Kills a process. Its nodes remain members. */
  kill(host: LoadHost): void {
    this.#hosts.delete(host)
    host.process.signal('SIGKILL')
    this.ledger.signalled('stood', host.uids, this.time.nowMs())
  }

  /** Ends all processes. */
  async close(): Promise<void> {
    clearInterval(this.#journalTimer)
    this.deadline.cancel()
    this.#hosts.clear()
    await this.#environment.close()
  }

  get #runningHosts(): readonly LoadHost[] {
    return this.hosts.filter(({ isStopped }) => !isStopped)
  }

  #askAll(command: (host: LoadHost) => HostCommand, timeoutMs?: number): Promise<readonly HostAnswer[]> {
    return Promise.all(this.#runningHosts.map((host) => this.ask(host, command(host), timeoutMs)))
  }

  /** Resolves with false if `event` has not settled in time. */
  #isWithin(ms: number, event: Promise<boolean>): Promise<boolean> {
    const expired = new Deferred<boolean>()
    const timer = this.time.schedule(ms, () => expired.resolve(false))
    return Promise.race([event, expired.promise]).finally(() => timer.cancel())
  }

  #checkpoint(): void {
    const checkpoints = this.#checkpoints
    for (const host of this.#runningHosts) {
      this.#unresponsive.add(host)
      this.ask(host, { cmd: 'collect' }).then(
        ({ collected }) => {
          checkpoints.set(host, collected!)
          this.#unresponsive.delete(host)
        },
        () => {
          // The scenario reports the failure. A process that it killed is not unresponsive.
          if (!this.#hosts.has(host)) this.#unresponsive.delete(host)
        },
      )
    }
  }

  async #sendExpectation(): Promise<void> {
    await this.#askAll((host) => ({ cmd: 'expect', expectation: this.#expectation!(host) }))
  }

  /** Finds nodes that have restarted, and updates the expected view with their new incarnations. */
  async #refreshIncarnations(): Promise<{ readonly isWhole: boolean; readonly isChanged: boolean }> {
    const hosts = this.#runningHosts
    const answers = await this.#askAll(() => ({ cmd: 'roster' }))
    this.viewChangedMs = Math.max(...answers.map(({ viewChangedMs }) => viewChangedMs!))
    const rosters = answers.map(({ roster }) => roster!)
    const isChanged = hosts.some(({ uids }, i) => uids.join() !== rosters[i]!.uids.join())
    for (const [i, host] of hosts.entries()) host.uids = rosters[i]!.uids
    if (isChanged) await this.#sendExpectation()
    return { isWhole: rosters.every(({ isWhole }) => isWhole), isChanged }
  }

  async #drainJournal(host: LoadHost, isLast: boolean): Promise<void> {
    const { notes } = await this.ask(host, {
      cmd: 'notes',
      offsetMs: this.#environment.offsetMs(host.host),
      isLast,
    })
    this.ledger.add(notes!, this.#resumed.delete(host))
  }

  #drainInBackground(): void {
    for (const host of this.#runningHosts) {
      if (this.#pendingDrains.has(host)) continue
      this.#pendingDrains.add(host)
      this.#drainJournal(host, false)
        .catch((error) => {
          if (this.#runningHosts.includes(host)) this.#aborted.reject(error)
        })
        .finally(() => this.#pendingDrains.delete(host))
    }
  }
}
