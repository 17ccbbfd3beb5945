/** Implements `TestCluster`: manages simulated machines and processes, and injects faults. */
import { type Address, sameAddress } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { optionsCheck } from '../../base/options/argument.js'
import { integer, oneOf } from '../../base/options/checks.js'
import { DefaultLogger } from '../../base/options/default-logger.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { createRandom, forkRandom } from '../../base/time/random.js'
import { type NodeSources, seededSources, systemSources } from '../../cluster/lifecycle/sources.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import type { WayOptions } from '../../transport/memory/link-faults.js'
import type { Cluster } from '../skein-node.js'
import { DiskInMemory } from './memory-storage.js'
import { dateStep, duration, nodeOptions, TEST_LIMITS, type TestPlan } from './options.js'
import type { AdvanceOptions, DiskFault, TestCluster, TestNodeOptions, TestSide } from './test-cluster.js'
import { type TestNetwork, testNetwork } from './test-network.js'
import { type TestMachine, TestProcess, type TestWorld } from './test-process.js'
import { disposedError, TestTime } from './test-time.js'

const PORT = 7355

export class VirtualCluster implements TestCluster {
  readonly network: TestNetwork
  readonly #plan: TestPlan
  readonly #time = new TestTime()
  readonly #world: TestWorld
  readonly #machines: TestMachine[] = []
  /** Every process that was started, in start order. */
  readonly #processes: TestProcess[] = []
  /** The sum of the steps of `advanceDate`. */
  #skippedMs = 0
  #closing: Promise<void> | undefined

  constructor(plan: TestPlan) {
    this.#plan = plan
    this.network = testNetwork({ ...plan.network, clock: this.#time })
    for (const name of ['blockLoop', 'unblockLoop'] as const) {
      const inject = this.network[name].bind(this.network)
      this.network[name] = (address) => {
        for (const process of this.#processes)
          if (sameAddress(process.machine.address, address)) process.setLoopBlocked(name === 'blockLoop')
        inject(address)
      }
    }
    const { startDateMs } = plan
    const elapsedMs = () => this.nowMs + this.#skippedMs
    const sources =
      startDateMs === undefined
        ? hostSources(elapsedMs)
        : seededSources(forkRandom(createRandom(plan.network.seed)), () => startDateMs + elapsedMs())
    this.#world = {
      test: this,
      time: this.#time,
      network: this.network,
      // Tests inject faults on purpose.
      logger: new DefaultLogger('program'),
      sources,
    }
  }

  /** Starts the nodes sequentially, so that their ages follow `nodes`. Closes the cluster if one fails. */
  async form(count: number): Promise<void> {
    try {
      for (let index = 0; index < count; index += 1) {
        const started = this.#start(this.#newMachine(), this.#plan.optionsOf(index))
        await started.setUpEnded
        // With `minMembers`, a node comes up only after later ones have joined.
        const isUp = await this.#time.raceFor(started.joined, TEST_LIMITS.spreadMs)
        if (isUp) await started.joined
      }
      for (const started of [...this.#processes]) await this.#awaitJoin(started)
      await this.#awaitConvergence()
    } catch (error) {
      await this.close()
      throw error
    }
  }

  get nodes(): readonly Cluster[] {
    const latest = new Map<TestMachine, Cluster>()
    for (const { machine, hasJoined, node } of this.#processes) if (hasJoined) latest.set(machine, node!)
    return this.#machines.flatMap((machine) => latest.get(machine) ?? [])
  }

  get running(): readonly Cluster[] {
    return this.nodes.filter((node) => !this.#processOf(node).hasEnded)
  }

  get nowMs(): number {
    return Math.floor(this.#time.nowMs())
  }

  async advance(ms: number): Promise<void> {
    await this.#time.race(duration(ms, 'ms'))
  }

  async advanceDate(ms: number): Promise<void> {
    if (this.#closing !== undefined) throw disposedError()
    const { dateMs, alarmDateMs = dateMs } = this.#world.sources
    const stepMs = dateStep(ms, alarmDateMs())
    this.#skippedMs += stepMs
    for (const process of this.#processes) process.dateAdvanced(stepMs)
    await this.#time.race(TEST_LIMITS.settleMs)
  }

  advanceUntil(condition: () => unknown, options?: AdvanceOptions): Promise<void>
  advanceUntil<T>(promise: PromiseLike<T>, options?: AdvanceOptions): Promise<T>
  advanceUntil(goal: (() => unknown) | PromiseLike<unknown>, options?: AdvanceOptions): Promise<unknown> {
    return advanceUntil(this.#time, goal, options)
  }

  /** An arrow function, so that it can be passed to the code under test. */
  readonly sleep = (ms: number): Promise<void> =>
    new Promise((resolve) => void this.#time.schedule(Math.max(1, duration(ms, 'ms')), resolve))

  cut(a: TestSide, b?: TestSide, options?: WayOptions): void {
    for (const [from, to] of this.#linksBetween(a, b)) this.network.cut(from, to, options)
  }

  heal(a?: TestSide, b?: TestSide): void {
    if (a === undefined) return this.network.healAll()
    for (const [from, to] of this.#linksBetween(a, b)) this.network.heal(from, to)
  }

  crash(node: Cluster): void {
    this.#processOf(node).crash()
  }

  pause(node: Cluster): void {
    this.#processOf(node).pause()
  }

  resume(node: Cluster): void {
    this.#processOf(node).resume()
  }

  failDisk(node: Cluster, fault: DiskFault): void {
    this.#processOf(node).machine.disk.setFault(oneOf(['full', 'hung'] as const)(fault, 'fault'))
  }

  repairDisk(node: Cluster): void {
    this.#processOf(node).machine.disk.setFault(undefined)
  }

  async restart(node: Cluster, options?: TestNodeOptions): Promise<Cluster> {
    const { machine, options: before } = this.#processOf(node)
    const merged = { ...before, ...nodeOptions(options) }
    for (const process of this.#processes) if (process.machine === machine) process.crash()
    return this.#awaitJoinAndConvergence(this.#start(machine, merged))
  }

  async add(options?: TestNodeOptions): Promise<Cluster> {
    const merged = { ...this.#plan.optionsOf(this.#machines.length), ...nodeOptions(options) }
    return this.#awaitJoinAndConvergence(this.#start(this.#newMachine(), merged))
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    for (const { disk } of this.#machines) disk.setFault(undefined)
    const closed = Promise.all(this.#processes.map((process) => process.close()))
    try {
      await this.#time.raceFor(closed, TEST_LIMITS.closeMs)
      await closed
    } finally {
      this.#time.stop()
    }
  }

  #newMachine(): TestMachine {
    const index = this.#machines.length
    integer(1, TEST_LIMITS.nodesMax)(index + 1, 'count')
    const machine = { index, address: { host: `10.0.0.${index + 1}`, port: PORT }, disk: new DiskInMemory() }
    this.#machines.push(machine)
    return machine
  }

  /**
   * Uses the running nodes of the same data centre as seeds. The node is a seed too unless one of them has joined or
   * is a seed, because only a seed can form a cluster.
   */
  #start(machine: TestMachine, options: TestNodeOptions): TestProcess {
    if (this.#closing !== undefined) throw disposedError()
    const running = (isSameDataCenter: boolean) =>
      this.#processes.filter(
        (other) => !other.hasEnded && (other.options.dataCenter === options.dataCenter) === isSameDataCenter,
      )
    const addressesOf = (processes: readonly { readonly machine: TestMachine }[]) =>
      processes.slice(0, CORE_LIMITS.seedsMax).map((one) => one.machine.address)
    const others = running(true)
    const isSeed = !others.some((other) => other.hasJoined || other.isSeed)
    const seeds = addressesOf(isSeed ? [{ machine }, ...others] : others)
    const dataCenterContacts = options.dataCenter === undefined ? [] : addressesOf(running(false))
    const started = new TestProcess(this.#world, machine, options, {
      seeds,
      dataCenterContacts,
    })
    this.#processes.push(started)
    return started
  }

  async #awaitJoin(started: TestProcess): Promise<Cluster> {
    await started.setUpEnded
    if (!(await this.#time.raceFor(started.joined, TEST_LIMITS.joinMs))) {
      started.crash()
      throw new SkeinError(
        'ERR_SKEIN_JOIN_TIMEOUT',
        `node ${started.machine.index} of the test cluster is not up after ${TEST_LIMITS.joinMs} ms of virtual time, and is closed: it may be waiting for more members than are running`,
      )
    }
    return started.joined
  }

  async #awaitJoinAndConvergence(started: TestProcess): Promise<Cluster> {
    const node = await this.#awaitJoin(started)
    await this.#awaitConvergence()
    return node
  }

  /**
   * Waits for convergence. A new member counts towards a quorum only then, and the test may crash a node
   * next.
   */
  async #awaitConvergence(): Promise<void> {
    await this.#time.race(TEST_LIMITS.settleMs)
    await this.#time.race(TEST_LIMITS.spreadMs, () => this.running.every(({ state }) => state.converged))
  }

  #linksBetween(a: TestSide, b: TestSide | undefined): (readonly [Address, Address])[] {
    const here = this.#machinesOf(a)
    const there = b === undefined ? this.#machines : this.#machinesOf(b)
    const others = there.filter((machine) => !here.includes(machine))
    return here.flatMap((from) => others.map((to) => [from.address, to.address] as const))
  }

  #machinesOf(side: TestSide): TestMachine[] {
    return [side].flat().map((node) => this.#processOf(node).machine)
  }

  #processOf(node: Cluster): TestProcess {
    const found = this.#processes.find((process) => process.node === node)
    if (found === undefined || node === undefined)
      throw new InvalidOptionError('node', node, 'one of the `nodes` of this test cluster')
    return found
  }
}

/** A timeout error quotes at most this many characters of the condition's source. */
const QUOTED_MAX = 120

const checkOptionNames = optionsCheck<AdvanceOptions>({ timeoutMs: true })

/** Implements `TestCluster.advanceUntil` for promises, and for synchronous and asynchronous conditions. */
async function advanceUntil(
  time: TestTime,
  goal: (() => unknown) | PromiseLike<unknown>,
  options: AdvanceOptions | undefined,
): Promise<unknown> {
  checkOptionNames(options)
  const timeoutMs = duration(options?.timeoutMs ?? TEST_LIMITS.untilMs, 'timeoutMs')
  if (isPromise(goal)) {
    if (await time.raceFor(goal, timeoutMs)) return goal
    throw timedOut('the promise has not settled', timeoutMs)
  }
  if (typeof goal !== 'function') throw new InvalidOptionError('condition', goal, 'a function, or a promise')
  if (await time.race(timeoutMs, toPollable(time, goal))) return undefined
  throw timedOut(`\`${String(goal).replace(/\s+/g, ' ').slice(0, QUOTED_MAX)}\` does not hold`, timeoutMs)
}

/**
 * Adapts a possibly async condition for polling. Calls never overlap. While one is pending, polls return
 * false and time advances, because the condition may await the cluster's timers.
 */
function toPollable(time: TestTime, condition: () => unknown): () => boolean {
  let nextPoll: () => boolean
  const evaluate = (): boolean => {
    const result = condition()
    if (!isPromise(result)) return Boolean(result)
    nextPoll = () => false
    result.then(
      (holds) => {
        if (holds) nextPoll = () => true
        else time.schedule(TEST_LIMITS.askAgainMs, () => (nextPoll = evaluate))
      },
      (error: unknown) => {
        nextPoll = () => {
          throw error
        }
      },
    )
    return false
  }
  nextPoll = evaluate
  return () => nextPoll()
}

function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function'
}

function timedOut(what: string, timeoutMs: number): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TIMEOUT',
    `${what} after ${timeoutMs} ms of virtual time. The nodes are still running. Raise timeoutMs; real timers, files and sockets are not advanced, so await those directly`,
  )
}

// The dates and uids of a test cluster without a `startDateMs`.

/** Fake timers replace `performance.now` and `process.hrtime`, but not this clock. */
const uptimeMs = (): number => process.uptime() * 1000

/**
 * Alarms follow virtual time. Uids and fencing tokens follow `Date.now()`, and continue at real speed if fake
 * timers stop or rewind it: a new lock table waits for the date to pass its predecessor's tokens.
 */
function hostSources(virtualMs: () => number): NodeSources {
  const createdAtMs = Date.now()
  let offsetMs: number = TEST_LIMITS.dateMinMs
  const dateMs = (): number => {
    offsetMs = Math.max(offsetMs, Date.now() - uptimeMs())
    return Math.floor(offsetMs + uptimeMs())
  }
  return {
    ...systemSources,
    dateMs,
    alarmDateMs: () => createdAtMs + virtualMs(),
    nextUid: (cluster, { above, aheadMs = 0 } = {}) =>
      systemSources.nextUid(cluster, { above, aheadMs: aheadMs + dateMs() - Date.now() }),
  }
}
