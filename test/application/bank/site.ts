/** A cluster of wallets with default settings, its client, and what can happen to it. */
import { onTestFinished, vi } from 'vitest'
import type {
  CheckingEntityOperator,
  NamingOperator,
  StoredEntity,
} from '../../../src/cluster/entity-operator.js'
import { ImportEnd } from '../../../src/cluster/import-end.js'
import { seededSources } from '../../../src/cluster/lifecycle/sources.js'
import { connectWithEnvironment } from '../../../src/node/client/connect-cluster.js'
import * as current from '../../../src/node/index.js'
import type { TestCluster, TestNodeOptions } from '../../../src/node/subpaths/testing.js'
import { diskOf, ProcessClock } from '../../../src/node/test-cluster/test-process.js'
import { namesIn } from '../../../src/services/units/exactly-once/entries.js'
import { UnitService } from '../../../src/services/units/unit-service.js'
import { TEST_SEED } from '../../support/seed.js'
import { START_DATE_MS, testCluster } from '../../support/test-cluster.js'
import { CLIENT_ADDRESS } from '../fleet.js'
import type { PreviousRelease } from '../previous-release.js'
import type { Choices } from '../world.js'
import type { Books } from './transfers.js'
import {
  hostWallets,
  messagesOf,
  type Notes,
  OWNERS,
  type Transfer,
  type Wallets,
  walletsOf,
} from './wallets.js'

export const EVENTS = ['crash', 'partition', 'badDisk', 'pause', 'rollout'] as const
export type Backup = readonly (StoredEntity & { readonly name: string })[]
export type Event = (typeof EVENTS)[number]

/** These lie on both sides of the detection time, the lease time and the downing decision. */
const DURATIONS_MS = [20, 300, 2000, 6000, 25_000]
/** An entity whose owners have crashed twice in a row backs off for up to ten minutes. */
const SETTLE_MS = 700_000
const { pay, statement } = messagesOf(current)

/** `SKEIN_BANK_SEEDS` overrides the count. */
export function seeds(usualCount: number): number[] {
  const length = Number(process.env['SKEIN_BANK_SEEDS'] ?? usualCount)
  return Array.from({ length }, (_, index) => (TEST_SEED - 1) * length + index + 1)
}

export class Site {
  test!: TestCluster
  /** The nodes that start while it is set run that release. */
  release: PreviousRelease | undefined
  readonly #wallets = new Map<current.Cluster, Wallets>()
  readonly #services = vi.spyOn(UnitService.prototype, 'connect')
  #client: Wallets | undefined

  constructor(
    private readonly choices: Choices,
    private readonly notes: Notes,
    private readonly shards: number,
  ) {
    onTestFinished(() => this.#services.mockRestore())
  }

  /** Runs `work` on a new cluster, in virtual time. */
  async run<T>(nodes: number, work: () => Promise<T>): Promise<T> {
    this.#services.mockClear()
    await using test = await testCluster({
      nodes,
      seed: this.choices.between(1, 1e9),
      each: () => this.#options(),
    })
    return await test.advanceUntil(this.books().then(work), { timeoutMs: 3_600_000 })
  }

  async connectClient(): Promise<void> {
    const { test } = this
    const client = await connectWithEnvironment(
      {
        name: 'test',
        contacts: test.nodes.map(({ self }) => self.address),
        listen: CLIENT_ADDRESS,
        transport: test.network.transport,
        logger: this.#logger(),
      },
      {
        ...seededSources(this.choices.fork().random, () => START_DATE_MS + test.nowMs),
        clock: new ProcessClock(test.network.clock),
      },
    )
    // A client calls only entities.
    const unit = (name: string) => test.running[0]!.unit(name)
    this.#client = await walletsOf({ shardedProxy: (name) => client.shardedProxy(name), unit })
  }

  /** Calls from any member, or from the client. */
  async pay(transfer: Transfer, options: current.UnitRequestOptions): Promise<number> {
    const callers = [...this.test.running.map((node) => this.#wallets.get(node)), this.#client]
    this.notes.trace(`calls ${JSON.stringify(transfer)}`)
    return this.choices
      .oneOf(callers.filter((one) => one !== undefined))(transfer.to)
      .request(pay, transfer, options)
  }

  async books(): Promise<Books> {
    const walletOf = this.#wallets.get(this.test.running[0]!)!
    const read = OWNERS.map(
      async (one) => [one, await walletOf(one).request(statement, undefined, { idempotent: true })] as const,
    )
    return new Map(await Promise.all(read))
  }

  /** Like `skein entities export --all`. */
  async export(): Promise<Backup> {
    const operator = this.choices.oneOf(this.test.running).operator as unknown as NamingOperator
    const lines = []
    for await (const line of operator.exportAll(() => {})) lines.push(line)
    return lines
  }

  /** Like `skein entities import --all`, which posts the messages last. */
  async import(backup: Backup): Promise<void> {
    const of = (name: string) => this.test.running[0]!.operator.entities(name) as CheckingEntityOperator
    const end = new ImportEnd()
    for (const { name, ...line } of backup) await of(name).import([end.postpone(name, line, true)])
    await end.finish((name, lines) => of(name).post(lines))
  }

  /** Waits until no message or receipt remains, apart from parked messages before the repair. Returns what does. */
  async settle(): Promise<string[]> {
    const endMs = this.test.nowMs + SETTLE_MS
    do {
      await this.test.sleep(1000)
      await this.#restartEnded()
    } while (this.#leftovers().length > 0 && this.test.nowMs < endMs)
    return this.#leftovers()
  }

  /** `meanwhile` runs before each start and each end of a disturbance. */
  async suffer(event: Event, meanwhile: () => Promise<unknown>, victims = this.#someNodes()): Promise<void> {
    const { test, choices } = this
    if (event === 'rollout') return this.roll(meanwhile)
    const others = test.running.filter((node) => !victims.includes(node))
    await meanwhile()
    this.notes.trace(`${event} of ${victims.map(({ self }) => self.nodeId)}`)
    for (const node of victims) {
      if (event === 'crash') test.crash(node)
      if (event === 'pause') test.pause(node)
      if (event === 'badDisk') test.failDisk(node, choices.oneOf(['full', 'full', 'hung']))
      if (event === 'partition')
        test.cut(node, others.length > 0 ? others : undefined, { oneWay: choices.chance(0.3) })
    }
    await test.sleep(choices.oneOf(DURATIONS_MS))
    await meanwhile()
    this.notes.trace(`the ${event} ends`)
    test.heal()
    for (const node of victims) {
      test.resume(node)
      test.repairDisk(node)
    }
    await this.#restartEnded()
  }

  /** Restarts each node gracefully. */
  async roll(meanwhile: () => Promise<unknown>, nodes = [...this.test.nodes]): Promise<void> {
    for (const node of nodes) {
      await meanwhile()
      this.notes.trace(`${node.self.nodeId} shuts down`)
      await node.shutdown()
      await meanwhile()
      await this.#restartEnded()
    }
  }

  async losePower(): Promise<void> {
    for (const node of this.test.running) this.test.crash(node)
    await this.#restartEnded()
  }

  #someNodes(): current.Cluster[] {
    const { test, choices } = this
    const [first, share] = [choices.oneOf(test.running), choices.oneOf([0, 0, 0.4, 1])]
    return test.running.filter((node) => node === first || choices.chance(share))
  }

  async #restartEnded(): Promise<void> {
    const { test } = this
    const ended = () => test.nodes.filter((node) => !test.running.includes(node))
    for (let attempts = 0; attempts < 10 && ended().length > 0; attempts++)
      await Promise.allSettled(ended().map((node) => test.restart(node, this.#options())))
  }

  #leftovers(): string[] {
    const shardsOf = (name: string, length: number) => Array.from({ length }, (_, at) => `${name}#${at}`)
    const shards = [...shardsOf('wallets', this.shards), ...shardsOf('tills', Math.ceil(this.shards / 3))]
    const services = this.#services.mock.contexts as UnitService[]
    return [...shards, 'vault', 'branch'].flatMap((unit) => {
      const tables = services.map((service) => service.supervisor(unit)?.turns?.table)
      const table = tables.findLast((one) => one?.hasEnded === false)
      if (table === undefined) return `${unit} does not run`
      const messages = [...table.outbox.messages.values()]
      return [
        ...messages
          .filter(({ isParked }) => this.notes.isRepaired || !isParked)
          .map(
            ({ payload, stage, error }) =>
              `${unit} keeps a message (${stage}, ${error}): ${Buffer.from(payload)}`,
          ),
        ...[...table.storage.entries.own]
          .filter(({ id }) => namesIn(id, 'receipt') !== undefined)
          .map(({ id }) => `${unit} keeps the receipt ${JSON.stringify(id)}`),
      ]
    })
  }

  #logger() {
    const log = (_: unknown, text?: string) => this.notes.trace(`${text}`)
    return { debug() {}, info: log, warn: log, error: log }
  }

  #options(): TestNodeOptions {
    const [logger, choices, skein] = [this.#logger(), this.choices.fork(), this.release?.skein ?? current]
    this.release?.loggers.add(logger)
    return {
      logger,
      setup: (node, test) => {
        this.test = test
        this.notes.nowMs = () => test.nowMs
        // Writes take time, so that later messages build on unsaved ones.
        let previous: Promise<unknown> | undefined
        diskOf(node)!.writeDelay = () => {
          previous = Promise.all([previous, test.sleep(choices.between(1, 8))]).then(() => {})
          return previous
        }
        this.#wallets.set(node, hostWallets(skein, node, test, this.notes, this.shards))
      },
    }
  }
}
