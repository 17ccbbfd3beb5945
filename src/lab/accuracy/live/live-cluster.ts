/** Controls a cluster of live node processes, on loopback or in one network namespace per process. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../live/free-ports.js'
import type { HostNetwork } from '../../live/host-network.js'
import { type HostProcess, HostProcesses } from '../../live/host-process.js'
import type { DetectorEvent, HostAnswer, HostCommand, LiveSettings } from './host-protocol.js'

const PROGRAM = new URL('./host.js', import.meta.url)

/** These timeouts are generous enough for a busy machine. */
const JOIN_TIMEOUT_MS = 60_000
const AGREE_TIMEOUT_MS = 60_000
const ANSWER_TIMEOUT_MS = 30_000
/** Outlasts every scenario, but still lets an orphaned process exit. */
const BLOCK_MS_MAX = 120_000
/** In a network namespace each node has its own address, so all can use one port. */
const HOST_PORT = 7000

export interface LiveHost {
  readonly process: HostProcess<HostCommand, HostAnswer>
  readonly nodeIds: readonly string[]
}

export interface Observed {
  /** In order of time. */
  readonly events: readonly DetectorEvent[]
  /** Total bytes sent by all running nodes. */
  readonly bytesOut: number
}

export class LiveCluster {
  readonly #name = `live-${randomBytes(3).toString('hex')}`
  readonly #processes = new HostProcesses<HostCommand, HostAnswer>(PROGRAM)
  /** Processes that still answer commands. */
  readonly #hosts = new Set<LiveHost>()
  #seeds: readonly string[] = []

  /**
   * With `network`, call `start` only once, with one process per host. Without it, all nodes use loopback.
   */
  constructor(
    private readonly settings: LiveSettings,
    private readonly network?: HostNetwork,
  ) {}

  /** The number of nodes in running processes. */
  get size(): number {
    return [...this.#hosts].reduce((sum, { nodeIds }) => sum + nodeIds.length, 0)
  }

  /** Starts one process per entry of `counts` with that many nodes. Resolves when all have joined. */
  async start(prefix: string, counts: readonly number[]): Promise<readonly LiveHost[]> {
    const addressesByHost = await this.#allocateAddresses(counts)
    if (this.#seeds.length === 0) this.#seeds = addressesByHost[0]!.slice(0, 1)
    const starts = addressesByHost.map(async (addresses, i) => {
      const name = `${prefix}${i}`
      const nodes = addresses.map((listen, k) => ({ nodeId: `${name}.${k}`, listen }))
      const started = {
        process: this.#processes.start(name, (argv) => this.network?.command(i, argv) ?? argv),
        nodeIds: nodes.map(({ nodeId }) => nodeId),
      }
      this.#hosts.add(started)
      const join = { cmd: 'join', cluster: this.#name, seeds: this.#seeds, settings: this.settings } as const
      await started.process.ask({ ...join, nodes }, JOIN_TIMEOUT_MS)
      return started
    })
    return Promise.all(starts)
  }

  /** Waits until every node sees `members` members up, of which `unreachable` are unreachable. */
  async agree(members: number, unreachable: number): Promise<void> {
    await this.#askAll({ cmd: 'agree', members, unreachable }, AGREE_TIMEOUT_MS)
  }

  /** Collects the events recorded since the previous call. */
  async observed(): Promise<Observed> {
    const answers = await this.#askAll({ cmd: 'events' }, ANSWER_TIMEOUT_MS)
    return {
      events: answers.flatMap((answer) => answer.events ?? []).sort((a, b) => a.atMs - b.atMs),
      bytesOut: answers.reduce((sum, answer) => sum + (answer.bytesOut ?? 0), 0),
    }
  }

  /** Drops this share of all packets between processes for `ms`. */
  async lose(share: number, ms: number): Promise<void> {
    this.network?.lose(share)
    await sleep(ms)
    this.network?.heal()
  }

  /** Downs a member, as an operator would after a crash. */
  async down(nodeId: string): Promise<void> {
    const [first] = this.#hosts
    await first?.process.ask({ cmd: 'down', nodeId }, ANSWER_TIMEOUT_MS)
  }

  /** Kills a process. Its nodes remain members. */
  kill(host: LiveHost): void {
    host.process.signal('SIGKILL')
    this.#hosts.delete(host)
  }

  /** Stops a process permanently. Its sockets stay open and its nodes remain members. */
  stop(host: LiveHost): void {
    host.process.signal('SIGSTOP')
    this.#hosts.delete(host)
  }

  /** Pauses a process, including its native threads, for `ms`. */
  async freeze(host: LiveHost, ms: number): Promise<void> {
    host.process.signal('SIGSTOP')
    await sleep(ms)
    host.process.signal('SIGCONT')
  }

  /** Blocks the event loop of a process for `ms`. */
  async block(host: LiveHost, ms: number): Promise<void> {
    await host.process.ask({ cmd: 'block', ms }, ANSWER_TIMEOUT_MS)
    await sleep(ms)
  }

  /** Blocks the event loop for `BLOCK_MS_MAX`, which outlasts the run. Resolves when the block starts. */
  async blockForEver(host: LiveHost): Promise<void> {
    await host.process.ask({ cmd: 'block', ms: BLOCK_MS_MAX }, ANSWER_TIMEOUT_MS)
    this.#hosts.delete(host)
  }

  /** Ends all processes. */
  close(): Promise<void> {
    return this.#processes.close()
  }

  /** Addresses for the nodes of each process. */
  async #allocateAddresses(counts: readonly number[]): Promise<readonly (readonly string[])[]> {
    const { network } = this
    if (network !== undefined)
      return counts.map((count, host) =>
        Array.from({ length: count }, (_, k) => `${network.address(host, k)}:${HOST_PORT}`),
      )
    const ports = await freePorts(counts.reduce((sum, count) => sum + count, 0))
    return counts.map((count) => ports.splice(0, count).map((port) => `127.0.0.1:${port}`))
  }

  #askAll(command: HostCommand, timeoutMs: number) {
    return Promise.all([...this.#hosts].map((host) => host.process.ask(command, timeoutMs)))
  }
}
