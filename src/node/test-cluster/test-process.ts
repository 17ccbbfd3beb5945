/**
 * One simulated process of a test cluster. A restart creates a new process on the same machine.
 * `VirtualCluster` starts it. It runs a real node, with a pausable clock and an in-memory network and disk.
 */
import { type Address, sameAddress } from '../../base/address.js'
import { addressList, callable, text } from '../../base/options/checks.js'
import type { Logger } from '../../base/options/types.js'
import type { AtExit } from '../../base/platform/process-exit.js'
import type { ShellClock } from '../../base/time/clock.js'
import { Deferred } from '../../base/time/deferred.js'
import type { Clock, Timer } from '../../base/time/virtual-clock.js'
import type { NodeSources } from '../../cluster/lifecycle/sources.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import { CLUSTER_DATE } from '../../services/date/cluster-date.js'
import { FaultFeed } from '../../services/storage/faults.js'
import { STORAGE_LIMITS } from '../../services/storage/limits.js'
import { type JoinOptions, joinWithDependencies } from '../join-cluster.js'
import type { Cluster, SkeinNode } from '../skein-node.js'
import type { DiskInMemory } from './memory-storage.js'
import type { TestCluster, TestNodeOptions } from './test-cluster.js'
import type { TestNetwork } from './test-network.js'
import { disposedError, type TestTime } from './test-time.js'

/** The addresses through which a new process finds the running ones. */
type Contacts = Pick<JoinOptions, 'seeds' | 'dataCenterContacts'>

export interface TestWorld {
  readonly test: TestCluster
  readonly time: TestTime
  readonly network: TestNetwork
  readonly sources: NodeSources
  /** For the nodes that are given none. */
  readonly logger: Logger
}

/** The state that survives a restart. */
export interface TestMachine {
  readonly index: number
  readonly address: Address
  readonly disk: DiskInMemory
}

const processes = new WeakMap<Cluster, TestProcess>()

/** The disk of a test node's machine, from its `setup` on. Only skein's own tests use it. */
export function diskOf(node: Cluster): DiskInMemory | undefined {
  return processes.get(node)?.machine.disk
}

/** Like `crash`, but the process runs its `exit` event first. Only skein's own tests use it. */
export function exitProcess(node: Cluster): void {
  processes.get(node)?.exit()
}

/** Sets a test node's wall clock ahead of the true date, from its `setup` on. Only skein's own tests use it. */
export function setClockError(node: Cluster, aheadMs: number): void {
  processes.get(node)!.clockErrorMs = aheadMs
}

export class TestProcess {
  /** Only skein's own tests replace it, to start nodes from another build. */
  static joinOf = (_test: TestCluster) => joinWithDependencies
  readonly machine: TestMachine
  readonly options: TestNodeOptions
  /** It is among its own seeds. */
  readonly isSeed: boolean
  readonly joined: Promise<Cluster>
  /** Resolves when the user's `setup`, which may do real I/O, has finished, or when the join has failed. */
  readonly setUpEnded: Promise<unknown>
  /** Set before the join starts. */
  node: SkeinNode | undefined
  clockErrorMs = 0
  hasJoined = false
  hasEnded = false
  isCrashed = false
  readonly #network: TestNetwork
  readonly #clock: ProcessClock
  readonly #setUp = new Deferred<void>()
  #exitStep: (() => void) | undefined

  constructor(world: TestWorld, machine: TestMachine, options: TestNodeOptions, contacts: Contacts) {
    this.machine = machine
    this.options = options
    const { seeds } = { ...contacts, ...options }
    const isOwn = (seed: Address) => sameAddress(seed, machine.address)
    this.isSeed = seeds === undefined || addressList(1, CORE_LIMITS.seedsMax)(seeds, 'seeds').some(isOwn)
    this.#network = world.network
    this.#clock = new ProcessClock(world.time)
    this.joined = this.#join(world, contacts)
    this.setUpEnded = Promise.race([this.#setUp.promise, this.joined.catch(() => {})])
  }

  pause(): void {
    if (this.hasEnded) return
    this.#clock.pause()
    this.#network.pause(this.machine.address)
  }

  resume(): void {
    if (this.hasEnded) return
    this.#clock.resume()
    this.#network.resume(this.machine.address)
  }

  /** A blocked event loop runs no timers. */
  setLoopBlocked(isBlocked: boolean): void {
    if (this.hasEnded) return
    if (isBlocked) this.#clock.pause()
    else if (!this.#network.isPaused(this.machine.address)) this.#clock.resume()
  }

  dateAdvanced(ms: number): void {
    if (!this.hasEnded) this.node?.[CLUSTER_DATE].skip(ms)
  }

  /** Disconnects the node, then closes it, because its user code would otherwise keep running in the test. */
  crash(): void {
    // A node that has closed can still have writes waiting for a hung disk.
    this.isCrashed = true
    // A restarted process may already use the address.
    if (this.hasEnded) return
    this.#network.crash(this.machine.address)
    void this.close()
  }

  exit(): void {
    this.#exitStep?.()
    this.crash()
  }

  async close(): Promise<void> {
    this.resume()
    this.hasEnded = true
    await this.node?.close()
  }

  async #join(world: TestWorld, contacts: Contacts): Promise<Cluster> {
    const { disk } = this.machine
    const dataDir = this.options.dataDir === false ? undefined : this.options.dataDir
    try {
      if (dataDir !== undefined) text(STORAGE_LIMITS.pathBytesMax)(dataDir, 'dataDir')
      const membersStore = dataDir === undefined ? undefined : disk.membersStoreOf(this)
      const faults = new FaultFeed()
      const serviceDisk = dataDir === undefined ? undefined : disk.open(this, dataDir, faults.note)
      const onCreated = (node: SkeinNode): void => {
        this.#onNodeCreated(node)
        faults.listen((fault) => node.reportStorageFault(fault))
      }
      const node = await TestProcess.joinOf(world.test)(
        this.#joinOptions(world, contacts),
        membersStore,
        onCreated,
        { clock: this.#clock, sources: this.#sources(world.sources), atExit: this.#atExit },
        serviceDisk,
      )
      this.hasJoined = true
      return node
    } catch (error) {
      this.hasEnded = true
      throw error
    }
  }

  #sources(shared: NodeSources): NodeSources {
    const { dateMs, alarmDateMs = dateMs } = shared
    const withError = (read: () => number) => () => read() + this.clockErrorMs
    return { ...shared, dateMs: withError(dateMs), alarmDateMs: withError(alarmDateMs) }
  }

  #joinOptions({ test, network, logger }: TestWorld, contacts: Contacts): JoinOptions {
    const { name = 'test', setup = () => {}, dataDir: _, snapshots, ...given } = this.options
    callable()(setup, 'setup')
    return {
      name,
      nodeId: `node-${this.machine.index}`,
      ...contacts,
      logger,
      snapshots: snapshots === 'replicated' ? undefined : snapshots,
      ...given,
      listen: this.machine.address,
      transport: network.transport,
      setup: async (node) => {
        await setup(node, test)
        this.#setUp.resolve()
      },
    }
  }

  readonly #atExit: AtExit = (step) => {
    this.#exitStep = step
    return () => {
      this.#exitStep = undefined
    }
  }

  #onNodeCreated(node: SkeinNode): void {
    if (this.hasEnded) throw disposedError()
    this.node = node
    processes.set(node, this)
    node.once('closed', () => {
      this.hasEnded = true
    })
  }
}

/** The clock of one test node. Its timers are deferred while the process is paused. */
export class ProcessClock implements ShellClock {
  /** The timers that expired during the pause. Undefined while the process runs. */
  #overdue: (() => void)[] | undefined

  constructor(private readonly time: Clock) {}

  /** Returns whole milliseconds, which the state machine requires. */
  nowMs(): number {
    return Math.floor(this.time.nowMs())
  }

  schedule(delayMs: number, task: () => void): Timer {
    let isCancelled = false
    const run = (): void => {
      if (isCancelled) return
      if (this.#overdue === undefined) task()
      else this.#overdue.push(run)
    }
    // Round up to at least 1 ms. A fractional delay would not advance `nowMs`, so callers would spin.
    const timer = this.time.schedule(Math.max(1, Math.ceil(delayMs)), run)
    return {
      cancel: () => {
        isCancelled = true
        timer.cancel()
      },
    }
  }

  pause(): void {
    this.#overdue ??= []
  }

  resume(): void {
    for (const run of this.#overdue ?? []) this.time.schedule(0, run)
    this.#overdue = undefined
  }
}
