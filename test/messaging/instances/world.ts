/** Transports without a cluster, on the in-memory network and in virtual time. */
import { onTestFinished } from 'vitest'
import { type Address, makeUid, parseAddress } from '../../../src/base/address.js'
import { sleep } from '../../../src/base/time/delays.js'
import { createRandom } from '../../../src/base/time/random.js'
import { joinAsMember } from '../../../src/cluster/join-as-member.js'
import type { Membership } from '../../../src/cluster/membership.js'
import type { MemberOptions } from '../../../src/cluster/options/member-options.js'
import type { ContactPoint, Discovery } from '../../../src/discovery/discovery.js'
import { startTransport } from '../../../src/node/create-transport.js'
import {
  type CreateTransportOptions,
  type MessageTransport,
  message,
  type Router,
} from '../../../src/node/index.js'
import { testNetwork } from '../../../src/node/test-cluster/test-network.js'
import { TestTime } from '../../../src/node/test-cluster/test-time.js'
import type { EngineKind } from '../../../src/transport/memory/memory-network.js'
import { nativeAvailable } from '../../../src/transport/native/load.js'
import { TEST_SEED } from '../../support/seed.js'

/** Responds with the instance's name after the given time. */
export const work = message<{ id?: number; ms?: number }, string>('work')

export const pages = message<{ id?: number }, string>('pages', { stream: 'server' })
export const ENGINES: EngineKind[] = nativeAvailable() ? ['typescript', 'native'] : ['typescript']

export const addressOf = (name: string): Address => parseAddress(`${name}:7355`)!
export const namesOf = (router: Router) => router.members().map(({ address }) => address.host)

/** A discovery that the test controls. */
export class Directory implements Discovery {
  readonly name = 'directory'
  lookups = 0
  watchers = 0
  hosts: string[]
  /** Replaces the normal result. */
  fault: ((signal: AbortSignal) => Promise<readonly ContactPoint[]>) | undefined
  changed = () => {}

  constructor(...hosts: string[]) {
    this.hosts = hosts
  }

  lookup(signal: AbortSignal): Promise<readonly ContactPoint[]> {
    this.lookups += 1
    return this.fault?.(signal) ?? Promise.resolve(this.hosts.map(addressOf))
  }

  watch(changed: () => void): () => void {
    this.watchers += 1
    this.changed = changed
    return () => {
      this.watchers -= 1
    }
  }
}

export class World {
  readonly time = new TestTime()
  readonly network
  readonly random
  /** Each call that a handler has started. */
  readonly handled: { readonly by: string; readonly id: number | undefined; readonly atMs: number }[] = []
  readonly warnings: string[] = []
  #started = 0
  readonly #nextUid = () => makeUid(++this.#started, 0)
  readonly #warn = (_: unknown, text: string) => void this.warnings.push(text)
  readonly #logger = { debug() {}, info() {}, warn: this.#warn, error: this.#warn }

  constructor(seed = TEST_SEED, engine: EngineKind = 'typescript') {
    this.network = testNetwork({ clock: this.time, seed, engine })
    this.random = createRandom(seed)
    onTestFinished(() => this.time.stop())
  }

  start(options: CreateTransportOptions = {}): Promise<MessageTransport> {
    const all = { transport: this.network.transport, logger: this.#logger, ...options }
    const environment = { clock: this.time, defer: queueMicrotask, random: this.random }
    return startTransport(all, environment, this.#nextUid)
  }

  /** Starts the only member of a cluster. */
  member(name: string, options: Partial<MemberOptions> = {}): Promise<Membership> {
    const all = {
      name: 'shop',
      listen: addressOf(name),
      transport: this.network.transport,
      logger: this.#logger,
    }
    const sources = { random: this.random, dateMs: () => this.time.nowMs(), nextUid: this.#nextUid }
    return this.settle(joinAsMember({ ...all, ...options }, { clock: this.time, sources }))
  }

  async instance(name: string, options: CreateTransportOptions = {}): Promise<MessageTransport> {
    const instance = await this.start({ listen: addressOf(name), ...options })
    instance.handle(work, async ({ id, ms }) => {
      this.handled.push({ by: name, id, atMs: this.time.nowMs() })
      if (ms !== undefined) await sleep(this.time, ms)
      return name
    })
    instance.handleStream(work, async function* (values) {
      for await (const _ of values) yield name
    })
    instance.handleStream(pages, ({ id }) => {
      this.handled.push({ by: name, id, atMs: this.time.nowMs() })
      return [name]
    })
    return instance
  }

  /** Starts instances and a caller, and waits until the caller's router has connected to all. */
  async service(...names: string[]) {
    const instances = await Promise.all(names.map((name) => this.instance(name)))
    const caller = await this.start()
    const directory = new Directory(...names)
    const router = caller.router(directory, { strategy: 'roundRobin' })
    await this.until(() => router.members().length === names.length)
    await this.answers(router)
    this.handled.length = 0
    return { instances, caller, directory, router }
  }

  async run(ms: number): Promise<void> {
    await this.time.race(ms)
  }

  async until(holds: () => boolean, withinMs = 30_000): Promise<void> {
    if (!(await this.time.race(withinMs, holds))) throw new Error(`not within ${withinMs} ms: ${holds}`)
  }

  async settle<T>(promise: Promise<T>, withinMs = 30_000): Promise<T> {
    if (!(await this.time.raceFor(promise, withinMs))) throw new Error(`not settled within ${withinMs} ms`)
    return promise
  }

  /** The instances that answer twelve requests. */
  async answers(router: Router): Promise<string[]> {
    const calls = Array.from({ length: 12 }, () => router.request(work, {}))
    return [...new Set(await this.settle(Promise.all(calls)))].sort()
  }
}
