/**
 * Two services and their callers. Callers reach the instances of the first through a router, and one of them is
 * a member of a cluster. Those instances and some short-lived jobs call the second, the ledger, through a proxy. Each
 * process has its own timeouts.
 */
import { once } from 'node:events'
import { sleep } from '../../../src/base/time/delays.js'
import { pick, randomInteger } from '../../../src/base/time/random.js'
import { ROUTING_STRATEGIES } from '../../../src/messaging/routing/strategy.js'
import {
  type CreateTransportOptions,
  type MessageTransport,
  message,
  type Router,
} from '../../../src/node/index.js'
import { addressOf, Directory, type World } from '../../messaging/instances/world.js'
import { Calls } from './calls.js'
import { TcpProxy } from './proxy.js'

/** Every process handles it, so that a misdirected call runs and is noticed. */
export const job = message<{ id: number; ms?: number; next?: 'ledger' | 'sender'; pad?: string }, string>(
  'job',
)

const pages = message<{ id: number }, string>('pages', { stream: 'server' })

/** Lasts until its instance drains. */
const feed = message<{ id: number }, string>('feed', { stream: 'server' })

export interface Shape {
  /**
   * What the routers are given. Behind a `published` or `spread` address, the instances advertise one that leads
   * elsewhere. The first leads to one instance, and the second to any.
   */
  readonly route: 'directory' | 'balancer' | 'published' | 'spread'
  readonly waitForReady: boolean
  readonly callersListen: boolean
  /** Processes on other hosts advertise the same private addresses as the instances. */
  readonly hasNeighbours: boolean
  readonly hasUnequalTimeouts: boolean
}

const CALL_INTERVAL_MS = 50
const LARGE = 'x'.repeat(100_000)
const isInstance = (name: string) => name.startsWith('i')
const isLedger = (name: string) => name === 'ledger'

export class Site {
  readonly directory = new Directory('i0', 'i1', 'i2')
  readonly instances = new Map<string, MessageTransport>()
  readonly calls: Calls
  readonly routers: Router[] = []
  readonly ledgerProxy: TcpProxy
  deadLetters = 0
  /** Called once, when the ledger next runs a payment. */
  onPayment: (() => void) | undefined
  /** The feeds whose handlers have not finished. */
  openFeeds = 0
  readonly #stopped = new AbortController()
  readonly #neighbours: MessageTransport[] = []
  /** The name of each process, by uid. */
  readonly #names = new Map<string, string>()

  constructor(
    readonly world: World,
    readonly shape: Shape,
  ) {
    this.calls = new Calls(() => world.time.nowMs())
    this.ledgerProxy = new TcpProxy(world, 'proxy', () => addressOf('ledger'))
  }

  async start(): Promise<void> {
    const { world, shape, directory } = this
    const balancer = new TcpProxy(world, 'balancer', () =>
      addressOf(shape.route === 'published' ? directory.hosts[0]! : pick(world.random, directory.hosts)),
    )
    const advertise = world.random() < 0.5 ? this.ledgerProxy.address : addressOf('private')
    await this.#startProcess('ledger', { listen: addressOf('ledger'), advertise })
    await this.#startProcess('stranger', { listen: addressOf('private') })
    for (const name of directory.hosts) await this.addInstance(name)
    const targets = shape.route === 'directory' ? directory : balancer.address
    for (const name of ['c0', 'c1']) {
      const caller = await this.#startProcess(name, shape.callersListen ? { listen: addressOf(name) } : {})
      const options = { strategy: pick(world.random, ROUTING_STRATEGIES), waitForReady: shape.waitForReady }
      this.routers.push(caller.router(targets, options))
    }
    const member = await world.member('member')
    member.on('deadLetter', this.#onDeadLetter)
    this.routers.push(member.router(targets, { waitForReady: shape.waitForReady }))
    for (const router of this.routers) void this.#follow(router)
    for (const name of shape.hasNeighbours ? ['i0', 'i1', 'i3', 'proxy'] : []) {
      const options = { listen: addressOf(`neighbour-of-${name}`), advertise: addressOf(name) }
      this.#neighbours.push(await this.#startProcess(`neighbour-of-${name}`, options))
    }
    this.#call()
  }

  stop(): void {
    this.#stopped.abort()
  }

  async addInstance(name: string): Promise<void> {
    const { world } = this
    const advertise = addressOf(['published', 'spread'].includes(this.shape.route) ? 'private' : name)
    this.instances.set(name, await this.#startProcess(name, { listen: addressOf(name), advertise }))
    world.network.setLatency(addressOf(name), 'any', { minMs: 0.1, maxMs: pick(world.random, [0.5, 5, 40]) })
  }

  /** Starts a process whose first request is a payment with a long timeout, and closes it afterwards. */
  async pay(): Promise<void> {
    const payer = await this.#startProcess('payer', {})
    await this.calls.make('payment', isLedger, (id) =>
      payer.request(this.ledgerProxy.address, job, { id, ms: 200 }, { timeoutMs: 60_000 }),
    )
    await payer.close()
  }

  async #startProcess(name: string, options: CreateTransportOptions): Promise<MessageTransport> {
    const { world, calls } = this
    const unreachableTimeoutMs = this.shape.hasUnequalTimeouts
      ? pick(world.random, [1000, 10_000, 40_000])
      : undefined
    const node = await world.start({ ...options, messaging: { unreachableTimeoutMs } })
    this.#names.set(node.uid, name)
    node.on('deadLetter', this.#onDeadLetter)
    node.handle(job, async ({ id, ms, next }, { from }) => {
      calls.onRun(id, name)
      if (calls.all[id]!.kind === 'payment') this.#notePayment()
      if (ms !== undefined) await sleep(world.time, ms)
      const sender = this.#names.get(from.uid)
      if (next === 'ledger')
        await calls.make('nested', isLedger, (id) => node.request(this.ledgerProxy.address, job, { id }))
      // A member has no handlers for a service.
      if (next === 'sender' && sender !== undefined)
        await calls.make(
          'callback',
          (one) => one === sender,
          (id) => node.request(from, job, { id }),
        )
      return name
    })
    node.handleStream(job, async function* (values) {
      for await (const { id } of values) {
        calls.onRun(id, name)
        yield name
      }
    })
    node.handleStream(pages, async function* ({ id }) {
      calls.onRun(id, name)
      yield* [name, name]
    })
    node.handleStream(feed, async ({ id }, { signal, draining }) => {
      calls.onRun(id, name)
      this.openFeeds += 1
      await once(AbortSignal.any([signal, draining]), 'abort')
      this.openFeeds -= 1
      return [name]
    })
    return node
  }

  readonly #onDeadLetter = ({ count }: { count: number }): void => {
    this.deadLetters += count
  }

  /** Opens a feed again whenever it ends. */
  async #follow(router: Router): Promise<void> {
    const { signal } = this.#stopped
    while (!signal.aborted) {
      await this.calls.make('feed', isInstance, async (id) => {
        for await (const _ of router.stream(feed, { id }, { key: `${id}`, signal }));
      })
      await sleep(this.world.time, CALL_INTERVAL_MS)
    }
  }

  #notePayment(): void {
    const { onPayment } = this
    this.onPayment = undefined
    onPayment?.()
  }

  readonly #call = (): void => {
    if (this.#stopped.signal.aborted) return
    const { random, time } = this.world
    const kind = pick(random, ['request', 'request', 'idempotent', 'send', 'stream', 'pages'] as const)
    const router = pick(random, this.routers)
    const ms = pick(random, [0, 20, 400])
    const next = kind === 'request' && random() < 0.7 && pick(random, ['ledger', 'sender'] as const)
    const extra = { ms, ...(next && { next }), ...(random() < 0.01 && { pad: LARGE }) }
    void this.calls.make(kind, isInstance, async (id) => {
      const [value, key] = [{ id, ...extra }, `${id}`]
      if (kind === 'send') router.send(job, value, { key })
      else if (kind === 'request') await router.request(job, value, { key })
      else if (kind === 'stream') for await (const _ of router.stream(job, [value], { key }));
      else if (kind === 'pages')
        for await (const _ of router.stream(pages, value, { key, timeoutMs: 10_000 }));
      else await router.request(job, value, { key, idempotent: true, attemptTimeoutMs: 2000 })
    })
    if (this.#neighbours.length > 0 && randomInteger(random, 1, 10) === 1) this.#greet()
    time.schedule(CALL_INTERVAL_MS, this.#call)
  }

  /** A neighbour calls a process that also calls the neighbour's advertised address. */
  #greet(): void {
    const { random } = this.world
    const names = [...(this.shape.callersListen ? ['c0', 'c1'] : []), ...this.directory.hosts]
    const [name, neighbour] = [pick(random, names), pick(random, this.#neighbours)]
    // A process takes its own advertised address for itself.
    if (neighbour.address.host === name) return
    void this.calls.make(
      'greeting',
      (one) => one === name,
      (id) => neighbour.request(addressOf(name), job, { id, next: 'sender' }),
    )
  }
}
