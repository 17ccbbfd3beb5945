/**
 * Simulates a StatefulSet rollout around real nodes. A simulated second ends when its requests are answered,
 * so the result does not depend on the speed of the machine.
 *
 * Deleting a pod marks it as terminating and starts `preStop`; SIGTERM follows. Proxies see the change later.
 * The next pod is deleted when the previous replacement is ready.
 */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { kubernetesDiscovery } from '../../../src/discovery/index.js'
import { type Cluster, joinCluster, keepMajority } from '../../../src/node/index.js'
import type { KubernetesApi } from '../../discovery/kubernetes-api.js'
import { reservePorts } from '../../support/ports.js'
import type { Manifest } from './manifests.js'

/** Delay until proxies see an endpoint change. */
const PROXY_LAG_SECONDS = 3
/** Delay between a new pod opening its port and starting to join. */
const STARTING_SECONDS = 5

/** A service that passes each request on to some member. */
class ServicePod {
  isReady = false
  isTerminating = false
  cluster: Cluster | undefined
  #ask: (() => Promise<unknown>) | undefined
  readonly #server: Server = createServer(async (_, response) => {
    const answer = this.#ask?.() ?? Promise.reject(new Error('no member yet'))
    const fault = await answer.then(() => '', String)
    response.writeHead(fault === '' ? 200 : 503, { connection: 'close' }).end(fault)
  })
  #port = 0

  constructor(
    readonly name: string,
    readonly managementPort: number,
  ) {}

  async listen(): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    this.#port = (this.#server.address() as AddressInfo).port
  }

  async join(api: KubernetesApi, requiredContactPoints: number): Promise<void> {
    const where = {
      service: 'orders',
      portName: 'management',
      server: api.address,
      accountFolder: api.account,
    }
    const times = { stableMarginMs: 0, probeIntervalMs: 100 }
    const cluster = await joinCluster({
      name: 'orders',
      nodeId: this.name,
      roles: ['orders'],
      listen: '127.0.0.1:0',
      management: { listen: `127.0.0.1:${this.managementPort}` },
      bootstrap: { discovery: kubernetesDiscovery(where), requiredContactPoints, ...times },
      downing: keepMajority(),
      setup: (node) => void node.handle('order', () => 'done'),
    })
    const router = cluster.router('orders', { strategy: 'roundRobin' })
    cluster.beforeExit(() => this.#close())
    this.#ask = () => router.request('order', '')
    this.cluster = cluster
  }

  /** Resolves with the error message, or an empty string on success. */
  request(): Promise<string> {
    return fetch(`http://127.0.0.1:${this.#port}`).then(
      (response) => response.text(),
      () => 'no connection',
    )
  }

  async probe(probe: Manifest): Promise<void> {
    if (probe === undefined) this.isReady = true
    else if (this.cluster !== undefined)
      this.isReady = (
        await fetch(`http://127.0.0.1:${this.managementPort}${probe.httpGet.path}`, { method: 'HEAD' })
      ).ok
  }

  async end(): Promise<void> {
    await Promise.all([this.cluster?.close(), this.#close()])
  }

  #close(): Promise<void> {
    return new Promise((done) => this.#server.close(() => done()))
  }
}

export class StatefulSet {
  /** Failed requests, counted by error message. */
  readonly lost = new Map<string, number>()
  answered = 0
  /** The close reason of each deleted pod's node. */
  readonly ends: string[] = []
  readonly #pods: ServicePod[] = []
  /** The ready pods in each simulated second. */
  readonly #ready: ServicePod[][] = []

  constructor(
    private readonly api: KubernetesApi,
    private readonly container: Manifest,
    private readonly replicas: number,
  ) {}

  async start(): Promise<void> {
    for (const [i, port] of (await reservePorts(this.replicas)).entries()) await this.#create(i, port)
    await Promise.all(this.#pods.map((pod) => pod.join(this.api, this.replicas)))
    while (this.#ready.at(-1 - PROXY_LAG_SECONDS)?.length !== this.replicas) await this.#pass(1)
  }

  async replace(ordinal: number): Promise<void> {
    const old = this.#pods[ordinal]!
    old.isTerminating = true
    this.#publish()
    await this.#pass(this.container.lifecycle?.preStop?.sleep.seconds ?? 0)
    // Worst case: the process exits before the proxies get another update.
    await this.#serveDuring(old.cluster!.shutdown())
    this.ends.push((await old.cluster!.closed).reason)
    await old.end()

    const pod = await this.#create(ordinal, (await reservePorts(1))[0]!)
    await this.#pass(STARTING_SECONDS)
    await this.#serveDuring(pod.join(this.api, this.replicas))
    while (!pod.isReady) await this.#pass(1)
  }

  async end(): Promise<void> {
    await Promise.all(this.#pods.map((pod) => pod.end()))
  }

  async #create(ordinal: number, managementPort: number): Promise<ServicePod> {
    const pod = new ServicePod(`orders-${ordinal}`, managementPort)
    this.#pods[ordinal] = pod
    await pod.listen()
    this.#publish()
    return pod
  }

  /**
   * Updates the headless service. With `publishNotReadyAddresses`, every endpoint is marked ready. Each pod
   * has its own slice, because the ports differ.
   */
  #publish(): void {
    const slices = this.#pods.map(({ name, managementPort: port, isReady, isTerminating }) => ({
      addressType: 'IPv4',
      endpoints: [
        {
          addresses: ['127.0.0.1'],
          conditions: { ready: true, serving: isReady, terminating: isTerminating },
          targetRef: { kind: 'Pod', name, uid: `${name}-${port}` },
        },
      ],
      ports: [{ name: 'management', port }],
    }))
    this.api.slices.set('orders', slices)
  }

  async #pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      const running = this.#pods.filter(({ isTerminating }) => !isTerminating)
      await Promise.all(running.map((pod) => pod.isReady || pod.probe(this.container.readinessProbe)))
      this.#publish()
      this.#ready.push(running.filter(({ isReady }) => isReady))
      await this.#serve()
    }
  }

  /** Sends one request to each pod that the proxies consider ready. */
  async #serve(): Promise<void> {
    const known = this.#ready.at(-1 - PROXY_LAG_SECONDS) ?? []
    for (const fault of await Promise.all(known.map((pod) => pod.request()))) {
      if (fault === '') this.answered += 1
      else this.lost.set(fault, (this.lost.get(fault) ?? 0) + 1)
    }
  }

  async #serveDuring(change: Promise<unknown>): Promise<void> {
    const over = change.then(() => true)
    // The pause only limits CPU use.
    do await this.#serve()
    while (!(await Promise.race([over, sleep(20, false)])))
  }
}
