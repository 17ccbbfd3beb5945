/** The agent on a load test host. It joins one coordinator and runs node processes for it. */

import { lookup } from 'node:dns/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Address, formatAddress, type Uid } from '../../../base/address.js'
import { SkeinError } from '../../../base/errors.js'
import { addressTowards } from '../../../base/platform/route.js'
import { Deferred } from '../../../base/time/deferred.js'
import { json } from '../../../messaging/bytes.js'
import type { MessageTransport } from '../../../messaging/message-transport.js'
import { createTransport } from '../../../node/create-transport.js'
import { freePorts } from '../../live/free-ports.js'
import { failureKindOf, LiveFailure } from '../../live/live-failure.js'
import { noPortFilter, PortFilter } from '../../live/port-filter.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import { describeMachine, machineText } from '../../report/machine.js'
import { capacityOfMachine } from '../capacity.js'
import { noDilation } from '../dilation/preload.js'
import type { NodeProcess } from './environment.js'
import { LocalProcesses } from './local-processes.js'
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
import { hardwareHere } from './shared-cores.js'

const HELLO_AGAIN_MS = 250
const HELLO_TIMEOUT_MS = 5000

export interface HostConfig {
  readonly coordinator: Address
  /** Where this machine's nodes listen. Default: the address from which it reaches the coordinator. */
  readonly listen?: Address | undefined
  readonly secret?: readonly string[] | undefined
  readonly allowsCuts: boolean
  /** The time limit for reaching the coordinator. */
  readonly timeoutMs: number
}

/**
 * Resolves when the test ends. Rejects if the coordinator is unreachable, refuses or is lost, or if `signal`
 * fires. Always cleans up.
 */
export async function serveAsHost(
  config: HostConfig,
  log: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const coordinator = { ...config.coordinator, host: (await lookup(config.coordinator.host)).address }
  const listen = config.listen ?? { host: await addressTowards(coordinator), port: 0 }
  const own = { ...listen, host: (await lookup(listen.host)).address }
  const transport = await createTransport({ name: NETWORK_NAME, listen: own, secret: config.secret })
  const agent = new HostAgent(transport, coordinator)
  signal.addEventListener('abort', () => agent.over.reject(new LiveFailure('interrupted', 'interrupted')), {
    once: true,
  })
  try {
    await Promise.race([agent.register(config, signal), agent.over.promise])
    log(`${own.host} joined the load test at ${formatAddress(coordinator)}`)
    await agent.over.promise
  } finally {
    await agent.close()
  }
}

class HostAgent {
  /** Resolves when the coordinator ends the test. Rejects if it falls silent, or on an interrupt. */
  readonly over = new Deferred<void>()
  /** The node processes of the current cluster. A sweep runs several clusters in turn. */
  private own: LocalProcesses | undefined
  private readonly processes = new Map<number, NodeProcess>()
  private readonly filter = new PortFilter()
  /** The first incarnation seen at the coordinator's address. Commands from any other are rejected. */
  private coordinatorUid: Uid | undefined
  private silenceTimer: NodeJS.Timeout | undefined
  private allowsCuts = false

  constructor(
    private readonly transport: MessageTransport,
    private readonly coordinator: Address,
  ) {
    transport.handle(TOPIC.command, async (bytes, { from }) => {
      if (formatAddress(from.address) === formatAddress(coordinator)) this.coordinatorUid ??= from.uid
      if (from.uid !== this.coordinatorUid)
        return JSON.stringify({ error: 'this host serves another coordinator' })
      this.silenceTimer?.refresh()
      const reply: Reply = await this.execute(json(bytes) as MachineCommand).then(
        (answer) => ({ answer }),
        (error: Error) => ({ error: error.message, kind: failureKindOf(error) }),
      )
      return JSON.stringify(reply)
    })
  }

  async register({ allowsCuts, timeoutMs }: HostConfig, signal: AbortSignal): Promise<void> {
    const noCuts = allowsCuts ? noPortFilter() : 'it was started without --allow-cuts'
    this.allowsCuts = noCuts === undefined
    const machine = machineText(describeMachine())
    const hello: Hello = {
      version: VERSION,
      machine,
      capacity: capacityOfMachine(),
      hardware: hardwareHere(),
      noCuts,
    }
    const { refusal } = await this.sendHelloUntilAnswered(hello, sharedClockMs() + timeoutMs, signal)
    if (refusal !== undefined) throw this.joinError(refusal)
    const lost = `no message from the coordinator for ${SILENCE_MAX_MS / 1000} s; stopping the nodes on this host`
    this.silenceTimer = setTimeout(() => this.over.reject(new LiveFailure(lost, 'host')), SILENCE_MAX_MS)
  }

  async close(): Promise<void> {
    clearTimeout(this.silenceTimer)
    await this.clear()
    await this.transport.close()
  }

  private async sendHelloUntilAnswered(hello: Hello, untilMs: number, signal: AbortSignal): Promise<Welcome> {
    const { transport, coordinator } = this
    const refused = new Deferred<Welcome>()
    transport.on('refused', ({ reason }) =>
      refused.resolve({ refusal: `the coordinator refused the connection (${reason})` }),
    )
    transport.on('badInput', ({ secrets }) => {
      if (secrets !== undefined)
        refused.resolve({ refusal: 'the secrets do not match; pass the same --secret-file to both' })
    })
    for (;;) {
      try {
        const options = { timeoutMs: HELLO_TIMEOUT_MS, signal }
        const asked = transport.request(coordinator, TOPIC.hello, JSON.stringify(hello), options)
        return await Promise.race([refused.promise, asked.then((bytes) => json(bytes) as Welcome)])
      } catch (error) {
        if (sharedClockMs() >= untilMs) throw this.joinError((error as Error).message)
        await sleep(HELLO_AGAIN_MS, undefined, { signal })
      }
    }
  }

  private joinError(why: string): SkeinError {
    const at = formatAddress(this.coordinator)
    return new SkeinError(
      'ERR_SKEIN_JOIN_REFUSED',
      `cannot join the load test at ${at}: ${why}. Nothing was started`,
    )
  }

  private async execute(request: MachineCommand): Promise<unknown> {
    switch (request.do) {
      case 'clock':
        return sharedClockMs()
      case 'tryDilation':
        return noDilation() ?? true
      case 'setClock':
        this.own ??= new LocalProcesses()
        return this.own.setClock(request.rate, request.factorMax)
      case 'ports':
        return freePorts(request.count, this.transport.address.host, new Set(request.except))
      case 'start':
        return this.start(request.process, request.name)
      case 'ask':
        return this.processOf(request.process).ask(request.command, request.timeoutMs)
      case 'signal':
        return this.processes.get(request.process)?.signal(request.signal)
      case 'filter':
        if (request.rule === undefined) return this.filter.clear()
        if (!this.allowsCuts)
          throw new Error('this host may not drop packets; it requires --allow-cuts and nftables')
        return this.filter.set(request.rule)
      case 'clear':
        return this.clear()
      case 'end':
        // Defer, so that the reply is sent first.
        return void setImmediate(() => this.over.resolve())
    }
  }

  private start(number: number, name: string): void {
    this.own ??= new LocalProcesses()
    const started = this.own.start(name)
    this.processes.set(number, started)
    void started.ended
      .then(() => {
        this.processes.delete(number)
        this.transport.send(this.coordinator, TOPIC.ended, `${number}`)
      })
      .catch(() => {
        // The silence timer handles a lost coordinator.
      })
  }

  private processOf(number: number): NodeProcess {
    const process = this.processes.get(number)
    if (process === undefined) throw new LiveFailure('the process exited')
    return process
  }

  private async clear(): Promise<void> {
    const { own } = this
    this.own = undefined
    this.filter.clear()
    await own?.close()
  }
}
