/** Runs a load test on other machines, and no node itself. Each node has a port that no other has, on the address of its host. */
import { lookup } from 'node:dns/promises'
import { type Address, compareAddress, formatAddress } from '../../../core/model/address.js'
import { SkeinError } from '../../../errors.js'
import { json, text } from '../../../messaging/bytes.js'
import type { Sender } from '../../../messaging/messaging.js'
import { createTransport, type MessageTransport } from '../../../messaging/standalone.js'
import { Deferred } from '../../../time/deferred.js'
import { LiveFailure } from '../../live/host-process.js'
import { type Capacity, cannotPlay } from '../capacity.js'
import { added, type Layout } from '../layout.js'
import type { HostFacts } from '../result.js'
import { dropsPackets, type Scenario } from '../scenarios.js'
import type { Ground, Machines } from './ground.js'
import { type Hello, NETWORK_NAME, TOPIC, VERSION, type Welcome } from './orders.js'
import { RemoteHost } from './remote-host.js'
import { byMachine } from './shared-cores.js'

export interface CoordinatorWishes {
  readonly listen: Address
  readonly hosts: number
  readonly secret?: readonly string[] | undefined
  /** For all hosts to join. */
  readonly timeoutMs: number
}

export class HostCoordinator implements Machines {
  private readonly hosts: RemoteHost[] = []
  private readonly watched: Promise<void>[] = []
  private readonly complete = new Deferred<void>()
  private readonly failure = new Deferred<never>()

  private constructor(
    private readonly transport: MessageTransport,
    private readonly wanted: number,
    private readonly tell: (line: string) => void,
  ) {
    this.failure.promise.catch(() => {})
    transport.handle(TOPIC.hello, (bytes, { from }) => JSON.stringify(this.admit(from, json(bytes) as Hello)))
    transport.handle(TOPIC.ended, (bytes, { from }) => this.hostOf(from)?.hasEnded(Number(text(bytes))))
  }

  /** Resolves when all hosts have joined, and their clocks are known. They are numbered in the order of their addresses. */
  static async gather(
    { listen, hosts, secret, timeoutMs }: CoordinatorWishes,
    tell: (line: string) => void,
    signal: AbortSignal,
  ): Promise<HostCoordinator> {
    const own = { ...listen, host: (await lookup(listen.host)).address }
    const transport = await createTransport({ name: NETWORK_NAME, listen: own, secret })
    const coordinator = new HostCoordinator(transport, hosts, tell)
    const { failure, complete } = coordinator
    const command = `skein load --host ${formatAddress(transport.address)}`
    tell(`waiting for ${hosts} hosts; on each of them run: ${command}${secret ? ' --secret-file FILE' : ''}`)
    const timer = setTimeout(() => {
      const count = `${coordinator.hosts.length} of ${hosts} hosts have joined within ${timeoutMs / 1000} s`
      failure.reject(
        new SkeinError('ERR_SKEIN_JOIN_TIMEOUT', `${count}. Nothing was started; see what the others say`),
      )
    }, timeoutMs)
    signal.addEventListener('abort', () => failure.reject(new LiveFailure('interrupted')), { once: true })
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

  async open(layout: Layout, scenarios: readonly Scenario[]): Promise<Ground> {
    const { hosts } = this
    const sideOf = (host: number): number | undefined =>
      layout.processes.find((plan) => plan.host === host)?.side
    this.checkScenarios(scenarios, sideOf)
    const portsOf = await this.choosePorts(layout, scenarios)
    const ports = portsOf.flat()
    const filter = async (share?: number): Promise<void> => {
      const orders = hosts.map((host, i) => {
        const from = hosts.filter((_, other) => sideOf(other) !== sideOf(i)).map(({ address }) => address)
        return host.order({ do: 'filter', rule: share === undefined ? undefined : { from, ports, share } })
      })
      await Promise.all(orders)
    }
    let number = 0
    return {
      places: ({ host }, count) =>
        portsOf[host]!.splice(0, count).map((port) => ({
          nodeId: `node-${number++}`,
          listen: formatAddress({ host: hosts[host]!.address, port }),
        })),
      start: (name, { host }) => hosts[host]!.start(name),
      offsetMs: (host) => hosts[host]!.clock.offsetMs,
      cut: () => filter(1),
      lose: filter,
      heal: () => filter(),
      failed: this.failure.promise,
      // A host that is lost clears itself, by the silence.
      close: async () => {
        const cleared = Promise.allSettled(hosts.map((host) => host.order({ do: 'clear' })))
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
      return { refusal: `it has skein ${VERSION}, and this host ${hello.version}` }
    if (this.hosts.length >= this.wanted) return { refusal: `it has all its ${this.wanted} hosts` }
    const host = new RemoteHost(this.transport, from, hello, this.failure.reject)
    this.hosts.push(host)
    this.watched.push(host.watch().catch(this.failure.reject))
    this.tell(`${host.address} has joined, ${this.hosts.length} of ${this.wanted}: ${hello.machine}`)
    if (this.hosts.length === this.wanted) this.complete.resolve()
    return {}
  }

  private checkScenarios(scenarios: readonly Scenario[], sideOf: (host: number) => number | undefined): void {
    const { hosts } = this
    if (scenarios.some(({ kind }) => kind === 'hogs' || kind === 'quota'))
      throw cannotPlay('hogs and quota work on one machine, without --hosts')
    if (!scenarios.some(dropsPackets)) return
    const what = 'partition and loss drop packets between hosts'
    if (hosts.length < 2) throw cannotPlay(`${what}, and there is one`)
    for (const [i, { address, hello }] of hosts.entries()) {
      if (hello.noCuts !== undefined) throw cannotPlay(`${what}, and ${address} drops none: ${hello.noCuts}`)
      if (hosts.some((other, j) => other.address === address && sideOf(j) !== sideOf(i)))
        throw cannotPlay(`${what}, and both sides have one at ${address}`)
    }
  }

  /** One host after the other: two of them may be one machine. */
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
      portsOf.push((await host.order({ do: 'ports', count, except })) as number[])
    }
    return portsOf
  }
}
