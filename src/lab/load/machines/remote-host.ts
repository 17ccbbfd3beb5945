/** The coordinator's handle to a host. A clock comparison every second doubles as a heartbeat. */

import { Deferred } from '../../../base/time/deferred.js'
import { json } from '../../../messaging/bytes.js'
import type { MessageTransport } from '../../../messaging/message-transport.js'
import type { Sender } from '../../../messaging/messaging.js'
import { LiveFailure } from '../../live/live-failure.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import type { ClockRate } from '../dilation/cluster-time.js'
import type { HostAnswer } from '../host-protocol.js'
import type { HostFacts } from '../result.js'
import { ClockComparison } from './clock-comparison.js'
import type { NodeProcess } from './environment.js'
import { type Hello, type MachineCommand, type Reply, SILENCE_MAX_MS, TOPIC } from './protocol.js'

const FIRST_COMPARISONS = 20
const COMPARE_EVERY_MS = 1000

export class RemoteHost {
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
