/** What the parts of one run share: the plan, the cluster, the history and the random choices. */

import { Deferred } from '../../src/base/time/deferred.js'
import { createRandom, forkRandom, type Random, randomInteger } from '../../src/base/time/random.js'
import type { Address, UnitContext } from '../../src/node/index.js'
import type { TestCluster } from '../../src/node/subpaths/testing.js'
import { START_DATE_MS } from '../support/test-cluster.js'
import { History } from './history.js'
import type { Feature, Plan } from './plan.js'
import type { PreviousRelease } from './previous-release.js'
import type { Process } from './process.js'

/** A stream of random choices. Faults have their own, so that a change in the handlers does not shift them. */
export class Choices {
  constructor(readonly random: Random) {}

  fork(): Choices {
    return new Choices(forkRandom(this.random))
  }

  chance(probability: number): boolean {
    return this.random() < probability
  }

  between(min: number, max: number): number {
    return randomInteger(this.random, min, max)
  }

  oneOf<T>(items: readonly T[]): T {
    return items[this.between(0, items.length - 1)]!
  }
}

/** Without a fault, nothing that a user waits for takes longer. */
export const PROMPT_MS = 2000

/** G3 with the default settings: 3 s for the detection of a failure, 20 s for downing, and a lease of 21 s. */
export const RECOVERY_MS = 44_000

export const MONTH_MS = 30 * 24 * 3_600_000

export function linkKey(a: Address, b: Address): string {
  return [a.host, b.host].sort().join(' ')
}

export class World {
  /** The first node's `setup` sets it. */
  test!: TestCluster
  readonly history: History
  readonly choices: Choices
  readonly processes: Process[] = []
  /** The units and fencing tokens that `checkFirstWrite` has seen. */
  readonly checkedOwners = new Set<string>()
  /** The highest fencing token of each lock. */
  readonly lockFences = new Map<string, number>()
  /** The handler of each unit that has run under the highest fencing token. */
  readonly unitOwners = new Map<string, { readonly by: Process; readonly context: UnitContext }>()
  /** The holders of the lock for which all members compete, and their signals. */
  readonly lockHolders = new Map<Process, AbortSignal>()
  /** When each link that is cut at present was cut, by `linkKey`. */
  readonly cutsMs = new Map<string, number>()
  /** Set if some members run it. */
  previous: PreviousRelease | undefined
  /** How long the application's database takes at present. */
  databaseMs = 0
  /** False once the quiet period has begun. */
  isActive = true
  readonly quietBegan = new Deferred<void>()
  /** The true date when the virtual clock was at 0. Steps of all clocks add to it. */
  originMs = START_DATE_MS
  /** While true, every alarm throws. */
  areAlarmsBroken = false
  /** True in a graceful run, until the final checks inject their faults. */
  expectsSilence: boolean

  constructor(
    readonly plan: Plan,
    print?: (line: string) => void,
  ) {
    this.expectsSilence = plan.isGraceful
    this.history = new History(() => this.test?.nowMs ?? 0, print)
    this.choices = new Choices(createRandom(plan.seed)).fork()
  }

  /** A busy run is short. Its faults and operations follow each other closely, so that they meet the slowness. */
  get isBusy(): boolean {
    return this.plan.kind !== 'usual'
  }

  /** How long the cluster rests before the final checks. Rebalancing across versions alone waits five minutes. */
  get quietMs(): number {
    return this.isBusy ? 130_000 : 13 * 60_000
  }

  has(feature: Feature): boolean {
    return this.plan.features.has(feature)
  }

  advanceDate(ms: number): Promise<void> {
    this.originMs += ms
    return this.test.advanceDate(ms)
  }

  /** Polls in virtual time, for at most `forMs`. */
  async until(condition: () => boolean, forMs: number): Promise<void> {
    const endMs = this.test.nowMs + forMs
    while (!condition() && this.test.nowMs < endMs) await this.test.sleep(5)
  }

  /** Runs `next` after a query of the database. It is synchronous unless handlers are slow. */
  afterQuery<T>(process: Process, next: () => T): T | Promise<T> {
    if (!this.has('slowHandlers')) return next()
    return this.after(this.test.sleep(this.databaseMs), process, next)
  }

  /** Runs `next` after `work`, but not while the process is paused, nor once it has crashed. */
  async after<T>(work: Promise<unknown>, process: Process, next: () => T): Promise<T> {
    await work
    while (process.paused !== undefined) await process.paused
    process.requireAlive()
    return next()
  }

  shouldThrow(probability: number): boolean {
    return this.isActive && this.has('throwingHandlers') && this.choices.chance(probability)
  }
}

/** The error of a handler that fails on purpose. */
export const REJECTED = 'REJECTED'

export function rejection(text: string): Error {
  return Object.assign(new Error(text), { code: REJECTED })
}
