/** Starts the application's processes, and restarts those that end, as an orchestrator does. */

import { Deferred } from '../../src/base/time/deferred.js'
import { seededSources } from '../../src/cluster/lifecycle/sources.js'
import { connectWithEnvironment } from '../../src/node/client/connect-cluster.js'
import {
  type Cluster,
  type DowningStrategy,
  isSkeinError,
  leaseMajority,
  manual,
} from '../../src/node/index.js'
import type { TestNodeOptions } from '../../src/node/subpaths/testing.js'
import { exitProcess, ProcessClock, setClockError } from '../../src/node/test-cluster/test-process.js'
import { START_DATE_MS, testCluster } from '../support/test-cluster.js'
import { virtualLease } from '../support/virtual-lease.js'
import { watchForDisturbances } from './busy.js'
import { Disk } from './disk.js'
import { declareLedgers, GROUP } from './ledgers.js'
import { competeForLock } from './one-owner.js'
import { Process, type Release } from './process.js'
import { declareServices } from './services.js'
import { openSession } from './sessions.js'
import { ExternalStore } from './store.js'
import { PROMPT_MS, RECOVERY_MS, REJECTED, type World } from './world.js'

export class Machine {
  /** The latest process, and the latest node that has reached `setup`. */
  process!: Process
  node!: Cluster
  starts = 0
  clockErrorMs = 0
  /** It was added later, and has not served yet. */
  isNew = false
  /** A fault or a deployment controls the process at present. */
  isBusy = false
  /** The receiver of its session. */
  neighbour!: Machine

  constructor(
    readonly index: number,
    public release: Release,
    readonly disk: Disk,
    /** A gateway has no `dataDir`, so its disk stays unused. It calls the ledgers, but hosts none. */
    readonly isGateway = false,
  ) {}

  get nodeId(): string {
    return `node-${this.index}`
  }
}

const RESTART_DELAY_MS = 3000
const START_ATTEMPTS_MAX = 50

export class Fleet {
  /** The machines with a `dataDir`. */
  readonly machines: Machine[] = []
  readonly gateways: Machine[] = []
  /** These have left for good. */
  readonly retired: Machine[] = []
  readonly #store: ExternalStore
  readonly #downing: DowningStrategy | undefined

  constructor(private readonly world: World) {
    this.#store = new ExternalStore(world)
    const { config } = world.plan
    if (config === 'manual') this.#downing = manual()
    if (config === 'leaseMajority')
      this.#downing = leaseMajority({ lease: virtualLease(() => world.test?.nowMs ?? 0).lease })
  }

  get all(): readonly Machine[] {
    return [...this.machines, ...this.gateways]
  }

  async form(): Promise<void> {
    const { world, machines } = this
    const { nodes, seed, latencyMs } = world.plan
    for (let index = 0; index < nodes; index++)
      machines.push(this.#newMachine({ appVersion: 1, stateVersion: 0 }))
    for (const machine of machines) machine.neighbour = machines[(machine.index + 1) % nodes]!
    while (this.gateways.length < world.plan.gateways)
      this.gateways.push(this.#newMachine(machines[0]!.release, true))
    const options = this.all.map((machine) => this.#nextProcess(machine))
    await testCluster({
      nodes: options.length,
      seed,
      latency: { minMs: latencyMs / 5, maxMs: latencyMs },
      each: (index) => options[index],
    })
    for (const machine of this.all) this.#serve(machine)
    if (world.has('client')) await world.test.advanceUntil(this.#connectClient())
    await world.test.advance(10_000)
  }

  /** Gives `action` sole control of the machine's process. Then starts a new process if that one has ended. */
  async control(machine: Machine, action: () => unknown): Promise<void> {
    while (machine.isBusy) await this.world.test.sleep(500)
    machine.isBusy = true
    await action()
    if (machine.starts === 0 || !machine.process.isServing) await this.#start(machine)
    machine.isBusy = false
  }

  add(release: Release): Promise<void> {
    const machine = this.#newMachine(release)
    machine.neighbour = this.machines[0]!
    machine.isNew = true
    return this.control(machine, () => this.machines.push(machine))
  }

  /** The machine starts no further process. */
  retire(machine: Machine): void {
    this.retired.push(...this.machines.splice(this.machines.indexOf(machine), 1))
  }

  /** With `isExit`, the process runs its `exit` event, as after an uncaught exception. */
  crash({ process, node }: Machine, isExit = false): void {
    this.world.history.note(`${process.name} ${isExit ? 'exits' : 'crashes'}`)
    process.isCrashed = true
    this.#onEnded(process)
    if (isExit && process.paused === undefined) exitProcess(node)
    else this.world.test.crash(node)
  }

  /** The next process of the machine starts with an empty disk, like a replacement with the same `nodeId`. */
  lose(machine: Machine): void {
    this.crash(machine)
    this.world.history.note(`the disk of node-${machine.index} is lost`)
    machine.disk.erase()
    for (const process of this.world.processes) process.isLost ||= process.disk === machine.disk
  }

  #newMachine(release: Release, isGateway = false): Machine {
    const index = this.all.length + this.retired.length
    return new Machine(index, release, new Disk(this.world, this.world.choices.fork()), isGateway)
  }

  async #start(machine: Machine): Promise<void> {
    const { test, history } = this.world
    for (let attempt = 0; attempt < START_ATTEMPTS_MAX; attempt++) {
      const joined = new Deferred<void>()
      const options = this.#nextProcess(machine, () => joined.resolve())
      history.note(`${machine.process.name} starts release ${machine.release.appVersion}`)
      try {
        const settled = machine.node === undefined ? test.add(options) : test.restart(machine.node, options)
        // An orchestrator continues as soon as the process is ready, which is before the cluster has settled.
        await Promise.race([settled, joined.promise.then(() => test.sleep(1))])
        if (machine.process.endMs === undefined) return this.#serve(machine)
      } catch (error) {
        if (!isSkeinError(error)) throw error
        history.note(`${machine.process.name} fails to start: ${error.code}`)
      }
      await test.sleep(RESTART_DELAY_MS)
    }
    history.violate('every node returns', machine.process.name)
  }

  #nextProcess(machine: Machine, onUp = () => {}): TestNodeOptions {
    const { world } = this
    const { appVersion, stateVersion } = machine.release
    const process = new Process(
      `node-${machine.index}.${++machine.starts}`,
      machine.isGateway ? undefined : machine.disk,
    )
    const failoverAfterMs = world.has('fastFailover') ? 7000 : undefined
    const freezeToleranceMs = machine.index < world.plan.freezeTolerant ? (failoverAfterMs ?? 15_000) : 0
    const logger = this.#loggerOf(process)
    // Each start may be an upgrade of skein, or a downgrade.
    process.isOld = world.previous !== undefined && world.choices.chance(0.5)
    if (process.isOld) world.previous!.loggers.add(logger)
    machine.process = process
    world.processes.push(process)
    return {
      appVersion: world.has('appVersions') ? String(appVersion) : undefined,
      ...(machine.isGateway && { dataDir: false }),
      // If no other node runs, a test cluster would make the newcomer a seed, and so the founder of another cluster.
      ...((machine.isGateway || machine.isNew) && {
        seeds: this.machines.flatMap((other) => (other.isNew ? [] : `10.0.0.${other.index + 1}:7355`)),
      }),
      snapshots: world.has('externalStore')
        ? this.#store.connect(process, () => machine.disk.isBroken)
        : undefined,
      downing: this.#downing,
      failoverAfterMs,
      heartbeat: freezeToleranceMs > 0 ? { freezeToleranceMs } : undefined,
      rejoin: world.has('noRejoin') ? false : undefined,
      logger,
      setup: async (node, test) => {
        world.test = test
        machine.node = process.node = node
        setClockError(node, machine.clockErrorMs)
        machine.disk.attach(node, process)
        this.#listen(machine)
        node.on('memberUp', ({ member }) => member.uid === node.self.uid && onUp())
        const isIdle = () => ![...world.history.pending].some(({ from }) => from === process)
        process.abandonsCalls = world.has('unawaitedCalls')
        if (!process.abandonsCalls) node.beforeExit(() => world.until(isIdle, 2 * PROMPT_MS))
        if (!machine.isGateway) declareLedgers(world, process, stateVersion)
        declareServices(world, process)
        process.ledgers ??= await node.shardedProxy(GROUP, { shards: world.plan.shards })
      },
    }
  }

  #listen(machine: Machine): void {
    const { history, test } = this.world
    const { node, process } = machine
    node.on('deadLetter', (letter) => history.deadLetters.push({ ...letter, on: process, atMs: test.nowMs }))
    for (const type of ['unitStarted', 'unitStopped'] as const) node.on(type, () => history.begin('move')())
    watchForDisturbances(this.world, process, node)
    node.on('unitFailed', ({ error }) => {
      if ((error as { code?: string }).code !== REJECTED) history.begin('unitFailure')()
    })
    node.on('closed', ({ reason }) => {
      const isUnexpected = process.isServing
      this.#onEnded(process)
      if (!isUnexpected) return
      history.note(`${process.name} has closed: ${reason}`)
      if (!history.had(['fault'], test.nowMs, test.nowMs))
        history.violate('only a fault ends a member', `${process.name} at ${test.nowMs} ms: ${reason}`)
      const end = history.begin('fault')
      this.control(machine, () => test.sleep(RESTART_DELAY_MS)).then(
        () => end(RECOVERY_MS),
        (error) => history.violate('every node returns', String(error)),
      )
    })
  }

  #onEnded(process: Process): void {
    process.isServing = false
    process.stopMs ??= this.world.test.nowMs
    process.endMs ??= this.world.test.nowMs
  }

  #serve(machine: Machine): void {
    machine.isNew = false
    machine.process.isServing = true
    machine.process.readyMs = this.world.test.nowMs
    if (this.world.has('sessions') && !machine.isGateway) void openSession(this.world, machine)
    if (this.world.has('locks') && !this.world.plan.isGraceful)
      void competeForLock(this.world, machine.process)
  }

  async #connectClient(): Promise<void> {
    const { test, choices, history, processes } = this.world
    const process = new Process('client')
    const client = await connectWithEnvironment(
      {
        name: 'test',
        contacts: test.nodes.map(({ self }) => self.address),
        listen: CLIENT_ADDRESS,
        transport: test.network.transport,
        logger: this.#loggerOf(process),
      },
      {
        ...seededSources(choices.fork().random, () => START_DATE_MS + test.nowMs),
        clock: new ProcessClock(test.network.clock),
      },
    )
    processes.push(process)
    client.on('deadLetter', (letter) =>
      history.deadLetters.push({ ...letter, on: process, atMs: test.nowMs }),
    )
    process.client = client
    process.ledgers = await client.shardedProxy(GROUP)
    if (this.world.has('routers')) process.router = client.router()
    process.isServing = true
  }

  #loggerOf({ name }: Process) {
    const { world } = this
    const log = (_: unknown, text?: string) => world.history.trace(`${name} logs: ${text}`)
    const warn = (_: unknown, text?: string) => {
      world.history.trace(`${name} warns: ${text}`)
      if (world.expectsSilence)
        world.history.violate('no operation causes a warning', `${name} at ${world.test?.nowMs} ms: ${text}`)
    }
    return { debug: log, info: log, warn, error: warn }
  }
}

export const CLIENT_ADDRESS = { host: '10.0.1.1', port: 7355 }
