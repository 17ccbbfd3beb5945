/** The processes of a load test, and what is done to them. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Uid } from '../../core/model/address.js'
import { Deferred } from '../../time/deferred.js'
import { LiveFailure } from '../live/host-process.js'
import { sharedClockMs } from '../live/shared-clock.js'
import type { Collected, HostAnswer, HostCommand, JoinTerms, NodePlace, Pulse } from './host-protocol.js'
import type { Spot } from './layout.js'
import type { Ground, NodeProcess } from './machines/ground.js'
import type { Expectation } from './observer.js'
import { hasWork, type SetupFacts } from './setup/node-setup.js'
import { Ledger } from './work/ledger.js'

/** Hundreds of nodes that start or leave at once on an overloaded machine keep their process busy. */
const ANSWER_TIMEOUT_MS = 180_000
/** While nodes do not agree, so often it is asked whether one of them has been started again. */
const ROSTER_EVERY_MS = 1000
/** While somebody calls: so that no answer grows with the length of a scenario. */
const NOTES_EVERY_MS = 1000

/** What stays the same when a process is started again. */
export interface HostSpec extends Spot {
  readonly name: string
  readonly places: readonly NodePlace[]
  /** So many of them, the first, are seeds: they stay. */
  readonly seeds: number
  readonly victimsOf?: string | undefined
}

export interface LoadHost extends HostSpec {
  readonly process: NodeProcess
  /** Incarnations of the members here. */
  uids: readonly Uid[]
  /** Answers nothing until it goes on. */
  isStopped: boolean
}

export class LoadCluster {
  readonly ledger: Ledger
  /** As many as were last expected. */
  members = 0
  readonly #terms: Omit<JoinTerms, 'host' | 'process'>
  readonly #digest: string
  readonly #ground: Ground
  readonly #hosts = new Set<LoadHost>()
  /** Rejects when a process ends by itself, a machine is lost, or the test is interrupted. */
  readonly #broken = new Deferred<never>()
  readonly #noting: NodeJS.Timeout | undefined
  /** Those that have been asked for their notes, and have not answered yet. */
  readonly #asked = new Set<LoadHost>()
  #expectation: ((host: LoadHost) => Expectation) | undefined
  #processes = 0

  /** When `signal` fires, whatever is under way rejects. */
  constructor(
    terms: Omit<JoinTerms, 'host' | 'process'>,
    facts: SetupFacts,
    ground: Ground,
    signal: AbortSignal,
  ) {
    this.#terms = terms
    this.#digest = facts.digest
    this.#ground = ground
    this.ledger = new Ledger(facts.flows)
    this.#broken.promise.catch(() => {})
    ground.failed.catch(this.#broken.reject)
    const interrupt = () => this.#broken.reject(new LiveFailure('interrupted'))
    if (signal.aborted) interrupt()
    else signal.addEventListener('abort', interrupt, { once: true })
    if (hasWork(terms.setup)) this.#noting = setInterval(() => this.#takeNotesMeanwhile(), NOTES_EVERY_MS)
  }

  /** In order of their start. */
  get hosts(): readonly LoadHost[] {
    return [...this.#hosts]
  }

  /** Of all members, those in stopped processes too. */
  get uids(): readonly Uid[] {
    return this.hosts.flatMap(({ uids }) => uids)
  }

  /** Starts a process without nodes; resolves when it has loaded what the user brings. */
  async addHost(spec: HostSpec): Promise<LoadHost> {
    const process = this.#ground.start(spec.name, spec)
    const host: LoadHost = { ...spec, process, uids: [], isStopped: false }
    const terms = { ...this.#terms, host: spec.host, process: ++this.#processes }
    const { prepared } = await this.ask(host, { cmd: 'prepare', nodes: spec.places, terms })
    if (prepared!.digest !== this.#digest)
      throw new LiveFailure(
        `${process.name} has another program, or other settings: copy the same files there`,
      )
    this.#hosts.add(host)
    void process.ended.then(() => {
      if (this.#hosts.has(host)) this.#broken.reject(new LiveFailure(`${process.name} has ended by itself`))
    })
    return host
  }

  /** Starts the nodes of these processes, all at once. Resolves when all of them listen: with when the last one was started. */
  async startNodes(hosts: readonly LoadHost[]): Promise<number> {
    const times = hosts.map(async (host) => {
      const { started } = await this.ask(host, { cmd: 'start', nodes: host.places })
      host.uids = started!.uids
      return started!.startedMs
    })
    return Math.max(...(await Promise.all(times)))
  }

  /** Everything is counted afresh from now on. */
  async begin(): Promise<void> {
    await this.#askAll(({ host }) => ({ cmd: 'begin', offsetMs: this.#ground.offsetMs(host) }))
  }

  /** Each side may be in for something else. `of` is asked again when a node has been started again meanwhile. */
  async expect(of: (host: LoadHost) => Expectation): Promise<void> {
    this.members = this.uids.length
    this.#expectation = of
    await this.#tellExpectation()
  }

  async excuse(uids: readonly Uid[]): Promise<void> {
    await this.#askAll(() => ({ cmd: 'excuse', uids }))
  }

  /** Resolves with false when not all nodes see what is expected until then. */
  async agree(untilMs: number): Promise<boolean> {
    let agreed: Promise<boolean> | undefined
    for (let leftMs = untilMs - sharedClockMs(); leftMs > 0; leftMs = untilMs - sharedClockMs()) {
      agreed ??= this.#askAll(() => ({ cmd: 'agree' }), Math.ceil(leftMs) + ROSTER_EVERY_MS).then(() => true)
      const over = new AbortController()
      const later = sleep(Math.min(leftMs, ROSTER_EVERY_MS), false, { signal: over.signal })
      const hasAgreed = await Promise.race([agreed, later]).finally(() => over.abort())
      const { isWhole, isChanged } = await this.#callRoll()
      if (hasAgreed && isWhole && !isChanged) return true
      if (hasAgreed || isChanged) agreed = undefined
      if (hasAgreed && !isWhole) await this.sleep(ROSTER_EVERY_MS)
    }
    return false
  }

  async collect(): Promise<readonly { readonly host: LoadHost; readonly collected: Collected }[]> {
    const hosts = this.#awake
    const answers = await this.#askAll(() => ({ cmd: 'collect' }))
    return answers.map(({ collected }, i) => ({ host: hosts[i]!, collected: collected! }))
  }

  /** Into the ledger. */
  async takeNotes(): Promise<void> {
    await Promise.all(this.#awake.map((host) => this.#takeNotesOf(host, false)))
  }

  /** Of processes that are killed or stopped for good next. They do nothing more until then. */
  async takeLastNotes(hosts: readonly LoadHost[]): Promise<void> {
    if (this.#noting === undefined) return
    for (const host of hosts) host.isStopped = true
    await Promise.all(hosts.map((host) => this.#takeNotesOf(host, true)))
  }

  async pulse(): Promise<readonly Pulse[]> {
    const answers = await this.#askAll(() => ({ cmd: 'pulse' }))
    return answers.map(({ pulse }) => pulse!)
  }

  /** Rejects with `LiveFailure` when the process refuses, takes too long, or any process has ended by itself. */
  ask({ process }: LoadHost, command: HostCommand, timeoutMs = ANSWER_TIMEOUT_MS): Promise<HostAnswer> {
    return Promise.race([this.#broken.promise, process.ask(command, timeoutMs)])
  }

  async sleep(ms: number): Promise<void> {
    const over = new AbortController()
    const slept = sleep(ms, undefined, { signal: over.signal })
    await Promise.race([slept, this.#broken.promise]).finally(() => over.abort())
  }

  /** Stops a process, native threads included: the kernel goes on answering for it. */
  stop(host: LoadHost): void {
    host.isStopped = true
    host.process.signal('SIGSTOP')
    this.ledger.signalled('stood', host.uids, sharedClockMs())
  }

  resume(host: LoadHost): void {
    this.ledger.signalled('wentOn', host.uids, sharedClockMs())
    host.process.signal('SIGCONT')
    host.isStopped = false
  }

  /** Ends a process without a word. Its nodes stay members. */
  kill(host: LoadHost): void {
    this.#hosts.delete(host)
    host.process.signal('SIGKILL')
    this.ledger.signalled('stood', host.uids, sharedClockMs())
  }

  /** Ends all processes. */
  async close(): Promise<void> {
    clearInterval(this.#noting)
    this.#hosts.clear()
    await this.#ground.close()
  }

  get #awake(): readonly LoadHost[] {
    return this.hosts.filter(({ isStopped }) => !isStopped)
  }

  #askAll(command: (host: LoadHost) => HostCommand, timeoutMs?: number): Promise<readonly HostAnswer[]> {
    return Promise.all(this.#awake.map((host) => this.ask(host, command(host), timeoutMs)))
  }

  async #tellExpectation(): Promise<void> {
    await this.#askAll((host) => ({ cmd: 'expect', expectation: this.#expectation!(host) }))
  }

  /** Learns of nodes that have ended by themselves and were started again, and expects their new incarnations. */
  async #callRoll(): Promise<{ readonly isWhole: boolean; readonly isChanged: boolean }> {
    const hosts = this.#awake
    const rosters = (await this.#askAll(() => ({ cmd: 'roster' }))).map(({ roster }) => roster!)
    const isChanged = hosts.some(({ uids }, i) => uids.join() !== rosters[i]!.uids.join())
    for (const [i, host] of hosts.entries()) host.uids = rosters[i]!.uids
    if (isChanged) await this.#tellExpectation()
    return { isWhole: rosters.every(({ isWhole }) => isWhole), isChanged }
  }

  async #takeNotesOf(host: LoadHost, isLast: boolean): Promise<void> {
    const { notes } = await this.ask(host, {
      cmd: 'notes',
      offsetMs: this.#ground.offsetMs(host.host),
      isLast,
    })
    this.ledger.add(notes!)
  }

  #takeNotesMeanwhile(): void {
    for (const host of this.#awake) {
      if (this.#asked.has(host)) continue
      this.#asked.add(host)
      this.#takeNotesOf(host, false)
        .catch((error) => {
          if (this.#awake.includes(host)) this.#broken.reject(error)
        })
        .finally(() => this.#asked.delete(host))
    }
  }
}
