/**
 * Coordinates a load test on remote hosts, each of which runs `host-agent.ts`. This coordinator is the `skein
 * load` process, not the cluster's elected one. It runs no nodes, and gives every node a unique port.
 */
import { lookup } from 'node:dns/promises'
import { type Address, compareAddress, formatAddress } from '../../../base/address.js'
import { SkeinError } from '../../../base/errors.js'
import { Deferred } from '../../../base/time/deferred.js'
import { json, text } from '../../../messaging/bytes.js'
import type { MessageTransport } from '../../../messaging/message-transport.js'
import type { Sender } from '../../../messaging/messaging.js'
import { createTransport } from '../../../node/create-transport.js'
import { LiveFailure } from '../../live/live-failure.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import { type Capacity, unsupportedScenario } from '../capacity.js'
import type { ClockRate } from '../dilation/cluster-time.js'
import { dilationRefused } from '../dilation/preload.js'
import type { HostAnswer } from '../host-protocol.js'
import { added, type Layout } from '../layout.js'
import type { HostFacts } from '../result.js'
import { dropsPackets, type Scenario } from '../scenarios.js'
import type { Environment, Machines, NodeProcess } from './environment.js'
import {
  type Hello,
  type MachineCommand,
  NETWORK_NAME,
  type Reply,
  SILENCE_MAX_MS,
  TOPIC,
  VERSION,
  type Welcome,
} from './protocol.js'
import { byMachine } from './shared-cores.js'

export interface CoordinatorConfig {
  readonly listen: Address
  readonly hosts: number
  readonly secret?: readonly string[] | undefined
  /** The time limit for all hosts to join. */
  readonly timeoutMs: number
}

export class HostCoordinator implements Machines {
  private readonly hosts: RemoteHost[] = []
  /** One per host. Resolves when the host's clock offset is known. */
  private readonly watched: Promise<void>[] = []
  private readonly complete = new Deferred<void>()
  private readonly failure = new Deferred<never>()

  private constructor(
    private readonly transport: MessageTransport,
    private readonly wanted: number,
    private readonly log: (line: string) => void,
  ) {
    this.failure.promise.catch(() => {})
    transport.handle(TOPIC.hello, (bytes, { from }) => JSON.stringify(this.admit(from, json(bytes) as Hello)))
    transport.handle(TOPIC.ended, (bytes, { from }) => this.hostOf(from)?.hasEnded(Number(text(bytes))))
  }

  /** Resolves when all hosts have joined and their clock offsets are known. Hosts are sorted by address. */
  static async gather(
    { listen, hosts, secret, timeoutMs }: CoordinatorConfig,
    log: (line: string) => void,
    signal: AbortSignal,
  ): Promise<HostCoordinator> {
    const own = { ...listen, host: (await lookup(listen.host)).address }
    const transport = await createTransport({ name: NETWORK_NAME, listen: own, secret })
    const coordinator = new HostCoordinator(transport, hosts, log)
    const { failure, complete } = coordinator
    const command = `skein load --host ${formatAddress(transport.address)}`
    log(`Waiting for ${hosts} hosts. On each, run: ${command}${secret ? ' --secret-file FILE' : ''}`)
    const timer = setTimeout(() => {
      const count = `only ${coordinator.hosts.length} of ${hosts} hosts joined within ${timeoutMs / 1000} s`
      failure.reject(
        new SkeinError(
          'ERR_SKEIN_JOIN_TIMEOUT',
          `${count}. Nothing was started; check the output of the other hosts`,
        ),
      )
    }, timeoutMs)
    signal.addEventListener('abort', () => failure.reject(new LiveFailure('interrupted', 'interrupted')), {
      once: true,
    })
    try {
      await Promise.race([complete.promise.then(() => Promise.all(coordinator.watched)), failure.promise])
      coordinator.hosts.sort((a, b) => compareAddress(a.peer.address, b.peer.address))
      return coordinator
    } catch (error) {
      await coordinator.close()
      throw error
    } finally {
      clearTimeout(timer)
    }
  }

  facts(): readonly HostFacts[] {
    return this.hosts.map((host) => host.facts())
  }

  capacities(): readonly Capacity[] {
    return this.hosts.map(({ hello }) => hello.capacity)
  }

  distinct(): readonly Capacity[] {
    return byMachine(this.hosts.map(({ hello }) => hello))
  }

  async requireDilation(): Promise<void> {
    const checks = this.hosts.map(async (host) => {
      const answer = await host.execute({ do: 'tryDilation' })
      if (answer !== true) throw dilationRefused(host.address, `${answer ?? 'its skein is too old'}`)
    })
    await Promise.all(checks)
  }

  async open(layout: Layout, scenarios: readonly Scenario[]): Promise<Environment> {
    const { hosts } = this
    const sideOf = (host: number): number | undefined =>
      layout.processes.find((plan) => plan.host === host)?.side
    this.checkScenarios(scenarios, sideOf)
    const portsOf = await this.choosePorts(layout, scenarios)
    const ports = portsOf.flat()
    const filter = async (share?: number): Promise<void> => {
      const commands = hosts.map((host, i) => {
        const from = hosts.filter((_, other) => sideOf(other) !== sideOf(i)).map(({ address }) => address)
        return host.execute({ do: 'filter', rule: share === undefined ? undefined : { from, ports, share } })
      })
      await Promise.all(commands)
    }
    let number = 0
    return {
      places: ({ host }, count) =>
        portsOf[host]!.splice(0, count).map((port) => ({
          nodeId: `node-${number++}`,
          listen: formatAddress({ host: hosts[host]!.address, port }),
        })),
      start: (name, { host }) => hosts[host]!.start(name),
      setClock: (rate, factorMax) => {
        for (const host of hosts) host.setClock(rate, factorMax)
      },
      offsetMs: (host) => hosts[host]!.clock.offsetMs,
      cut: () => filter(1),
      lose: filter,
      heal: () => filter(),
      failed: this.failure.promise,
      // A disconnected host cleans up by itself after `SILENCE_MAX_MS`.
      close: async () => {
        const cleared = Promise.allSettled(hosts.map((host) => host.execute({ do: 'clear' })))
        await Promise.race([cleared, this.failure.promise.catch(() => {})])
      },
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.dismiss()))
    await this.transport.close()
  }

  private hostOf({ uid }: Sender): RemoteHost | undefined {
    return this.hosts.find(({ peer }) => peer.uid === uid)
  }

  private admit(from: Sender, hello: Hello): Welcome {
    if (this.hostOf(from) !== undefined) return {}
    if (hello.version !== VERSION)
      return { refusal: `the coordinator runs skein ${VERSION}, but this host runs ${hello.version}` }
    if (this.hosts.length >= this.wanted)
      return { refusal: `the coordinator already has all ${this.wanted} hosts` }
    const host = new RemoteHost(this.transport, from, hello, this.failure.reject)
    this.hosts.push(host)
    this.watched.push(host.watch().catch(this.failure.reject))
    this.log(`${host.address} joined (${this.hosts.length} of ${this.wanted}): ${hello.machine}`)
    if (this.hosts.length === this.wanted) this.complete.resolve()
    return {}
  }

  private checkScenarios(scenarios: readonly Scenario[], sideOf: (host: number) => number | undefined): void {
    const { hosts } = this
    if (scenarios.some(({ kind }) => kind === 'hogs' || kind === 'quota'))
      throw unsupportedScenario('hogs and quota cannot be used with --hosts')
    if (!scenarios.some(dropsPackets)) return
    const what = 'partition and loss drop packets between hosts'
    if (hosts.length < 2) throw unsupportedScenario(`${what}, so they require at least two`)
    for (const [i, { address, hello }] of hosts.entries()) {
      if (hello.noCuts !== undefined)
        throw unsupportedScenario(`${what}, but ${address} cannot drop packets: ${hello.noCuts}`)
      if (hosts.some((other, j) => other.address === address && sideOf(j) !== sideOf(i)))
        throw unsupportedScenario(`${what}, but both sides have a host at ${address}`)
    }
  }

  /** Asks the hosts in sequence, because two of them may share a machine. */
  private async choosePorts({ processes }: Layout, scenarios: readonly Scenario[]): Promise<number[][]> {
    const portsOf: number[][] = []
    for (const [i, host] of this.hosts.entries()) {
      const own = processes.filter((plan) => plan.host === i).map(({ nodes }) => nodes)
      const count = [...own, ...(i === 0 ? added(scenarios) : [])].reduce((sum, nodes) => sum + nodes, 0)
      const except = [
        this.transport.address.port,
        ...this.hosts.map(({ peer }) => peer.address.port),
        ...portsOf.flat(),
      ]
      portsOf.push((await host.execute({ do: 'ports', count, except })) as number[])
    }
    return portsOf
  }
}

const FIRST_COMPARISONS = 20
const COMPARE_EVERY_MS = 1000

/** The coordinator's handle to a host. A clock comparison every second doubles as a heartbeat. */
class RemoteHost {
  readonly clock = new ClockComparison()
  private readonly running = new Map<number, Deferred<void>>()
  private lastProcessNumber = 0
  private errorMaxMs = 0
  private timer: NodeJS.Timeout | undefined
  private isDismissed = false

  /** Calls `lose` when the host stops responding. */
  constructor(
    private readonly transport: MessageTransport,
    readonly peer: Sender,
    readonly hello: Hello,
    private readonly lose: (error: Error) => void,
  ) {}

  get address(): string {
    return this.peer.address.host
  }

  /** Starts comparing clocks, and resolves once the offset is known. */
  async watch(): Promise<void> {
    for (let i = 0; i < FIRST_COMPARISONS; i++) await this.compareClocks()
    if (this.isDismissed) return
    this.timer = setInterval(() => {
      this.errorMaxMs = Math.max(this.errorMaxMs, this.clock.errorAt(sharedClockMs()))
      this.compareClocks().catch(this.lose)
    }, COMPARE_EVERY_MS)
  }

  facts(): HostFacts {
    const { offsetMs, roundTripMs } = this.clock
    const rounded = (ms: number): number => Math.round(1000 * ms) / 1000
    return {
      address: this.address,
      machine: this.hello.machine,
      roundTripMs: rounded(roundTripMs),
      clockOffsetMs: rounded(offsetMs),
      clockErrorMs: rounded(Math.max(this.errorMaxMs, this.clock.errorAt(sharedClockMs()))),
    }
  }

  /** Sends a command. Commands start in the order sent. Rejects with `LiveFailure`. */
  async execute(command: MachineCommand, timeoutMs = SILENCE_MAX_MS): Promise<unknown> {
    const bytes = await this.transport
      .request(this.peer, TOPIC.command, JSON.stringify(command), { timeoutMs })
      .catch((cause: Error) => {
        throw new LiveFailure(`host ${this.address} is not responding: ${cause.message}`, 'host', { cause })
      })
    const { answer, error, kind = 'host' } = json(bytes) as Reply
    if (error !== undefined) throw new LiveFailure(`on ${this.address}: ${error}`, kind)
    return answer
  }

  setClock(rate: ClockRate, factorMax: number): void {
    const local = { ...rate, sinceMs: rate.sinceMs - this.clock.offsetMs }
    this.execute({ do: 'setClock', rate: local, factorMax }).catch(this.lose)
  }

  start(name: string): NodeProcess {
    const process = ++this.lastProcessNumber
    const ended = new Deferred<void>()
    this.running.set(process, ended)
    this.execute({ do: 'start', process, name }).catch(this.lose)
    return {
      name: `${name} on ${this.address}`,
      ended: ended.promise,
      ask: (command, timeoutMs) =>
        this.execute(
          { do: 'ask', process, command, timeoutMs },
          timeoutMs + SILENCE_MAX_MS,
        ) as Promise<HostAnswer>,
      signal: (signal) => void this.execute({ do: 'signal', process, signal }).catch(this.lose),
    }
  }

  /** Handles the host's report that this process has exited. */
  hasEnded(process: number): void {
    this.running.get(process)?.resolve()
    this.running.delete(process)
  }

  /** Asks the host to exit. If the request is lost, the host exits after `SILENCE_MAX_MS`. */
  async dismiss(): Promise<void> {
    this.isDismissed = true
    clearInterval(this.timer)
    await this.execute({ do: 'end' }, COMPARE_EVERY_MS).catch(() => {})
  }

  private async compareClocks(): Promise<void> {
    const askedMs = sharedClockMs()
    const thereMs = (await this.execute({ do: 'clock' })) as number
    this.clock.add(askedMs, thereMs, sharedClockMs())
  }
}

/** Maximum drift of an uncorrected quartz clock. */
const DRIFT = 50e-6

/**
 * Estimates the offset between two clocks from request and reply times, like NTP. The error is at most half
 * the round trip, and grows with the age of the sample because clocks drift.
 */
export class ClockComparison {
  /** How far this clock is ahead of the other one. */
  offsetMs = 0
  roundTripMs = Number.POSITIVE_INFINITY
  private errorMs = Number.POSITIVE_INFINITY
  private takenMs = 0

  /**
   * Adds a sample. `thereMs` is on the remote clock, and the other times are local. It replaces the estimate
   * only if its error is below that of the aged estimate.
   */
  add(askedMs: number, thereMs: number, answeredMs: number): void {
    const roundTripMs = answeredMs - askedMs
    this.roundTripMs = Math.min(this.roundTripMs, roundTripMs)
    if (roundTripMs / 2 >= this.errorAt(answeredMs)) return
    this.offsetMs = (askedMs + answeredMs) / 2 - thereMs
    this.errorMs = roundTripMs / 2
    this.takenMs = answeredMs
  }

  /** Returns the maximum error of `offsetMs` at `nowMs`. */
  errorAt(nowMs: number): number {
    return this.errorMs + DRIFT * (nowMs - this.takenMs)
  }
}
