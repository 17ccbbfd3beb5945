/** The standby rules B1 to B3, with the real state machines under random elections, losses and delays. */
import { expect, test, vi } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { CopyStore } from '../../../src/services/standby/protocol/copy-store.js'
import {
  type Answer,
  type Call,
  type Entry,
  type NamedCopies,
  STANDBY_LIMITS,
  type StandbyEffect,
} from '../../../src/services/standby/protocol/messages.js'
import type { Place } from '../../../src/services/standby/protocol/primary.js'
import { Primary } from '../../../src/services/standby/protocol/primary.js'

const PLACES: readonly Place[] = ['a', 'b', 'c', 'd'].map((uid, index) => ({
  uid,
  address: { host: uid, port: 1 },
  status: 'up',
  upNumber: index + 1,
}))
const NAMES = ['x', 'y']

interface Coordinator {
  readonly self: Place
  readonly primary: Primary
  committed: NamedCopies | undefined
  written: NamedCopies | undefined
  usable: readonly Place[]
  /** The grant that holds each name. Undefined until the previous table has been read. */
  held: Map<string, number> | undefined
  /** Grants that wait for the copies. */
  pending: { readonly name: string; readonly grant: number; readonly position: number }[]
}

/** Leases never end here, so a deposed coordinator grants for as long as its copies let it. */
class World {
  /** The grants that have taken effect and are not released. */
  readonly holders = new Map<number, string>()
  readonly counts = { grants: 0, takeovers: 0, doubleGrants: 0 }
  readonly stores = new Map(PLACES.map(({ uid }) => [uid, new CopyStore()]))
  readonly coordinators: Coordinator[] = []
  readonly #random: () => number
  readonly #released = new Set<number>()
  readonly #network: (() => void)[] = []
  #lastGrant = 0
  #nowMs = 0
  #isReliable = false

  constructor(seed: number) {
    this.#random = createRandom(seed)
    const first = this.#elect(undefined)
    // Some tables need several pages.
    const padding = seed % 4 === 0 ? STANDBY_LIMITS.pageEntries - 1 + (seed % 3) : 0
    this.#open(
      first,
      Array.from({ length: padding }, (_, index): Entry => [`other ${index}`, [0]]),
    )
    while (first.committed === undefined) this.settle()
  }

  get latest(): Coordinator {
    return this.coordinators.at(-1) as Coordinator
  }

  step(): void {
    const one = this.#random() < 0.6 ? this.latest : this.#pick(this.coordinators)
    const draw = this.#random()
    if (draw < 0.5) this.#network.splice(Math.floor(this.#random() * this.#network.length), 1)[0]?.()
    else if (draw < 0.7) this.#grant(one, this.#pick(NAMES))
    else if (draw < 0.78) this.#release(one)
    else if (draw < 0.88) this.#commit()
    else if (draw < 0.93) this.#nowMs += this.#pick([10, 300, 6000])
    else if (draw < 0.98)
      this.#see(
        one,
        PLACES.filter((place) => place !== one.self && this.#random() < 0.6),
      )
    else this.#elect(this.#random() < 0.5 ? this.latest.committed : this.latest.written)
    for (const coordinator of this.coordinators) this.#run(coordinator)
  }

  handOver(): void {
    this.#elect(this.latest.committed)
  }

  /** One round without faults. */
  settle(): void {
    this.#nowMs += STANDBY_LIMITS.answerMs
    this.#see(
      this.latest,
      PLACES.filter((place) => place !== this.latest.self),
    )
    this.#run(this.latest)
    this.#isReliable = true
    while (this.#network.length > 0) this.#network.shift()?.()
    this.#isReliable = false
    this.#commit()
  }

  #pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.#random() * list.length)] as T
  }

  #elect(copies: NamedCopies | undefined): Coordinator {
    const self = this.#pick(PLACES)
    const id = { history: 'h', term: this.coordinators.length + 1 }
    const store = this.stores.get(self.uid) as CopyStore
    const primary = new Primary(id, { self, copies, usable: [] }, store, (effect) => this.#apply(one, effect))
    const one: Coordinator = {
      self,
      primary,
      committed: copies,
      written: copies,
      usable: [],
      held: undefined,
      pending: [],
    }
    this.coordinators.push(one)
    this.#see(
      one,
      PLACES.filter((place) => place !== self),
    )
    return one
  }

  #see(one: Coordinator, usable: readonly Place[]): void {
    one.usable = usable
    one.primary.see({ self: one.self, copies: one.committed, usable })
  }

  /** A coordinator commits nothing once a later one is elected. */
  #commit(): void {
    this.latest.committed = this.latest.written
    this.#see(this.latest, this.latest.usable)
  }

  #open(one: Coordinator, entries: readonly Entry[]): void {
    one.held = new Map(entries.map(([name, [grant]]) => [name, grant as number]))
    for (const [name, value] of entries) one.primary.note(name, value)
    one.primary.complete()
  }

  #grant(one: Coordinator, name: string): void {
    if (one.held === undefined || one.held.has(name)) return
    const grant = ++this.#lastGrant
    one.held.set(name, grant)
    one.primary.grant(name, [grant])
    one.pending.push({ name, grant, position: one.primary.granted })
    one.primary.step(this.#nowMs)
    const standby = one.primary.standby ?? ''
    const update = one.primary.lastUpdateFor(standby)
    if (update === undefined || this.#random() < 0.5) return
    // The standby has asked for it, and gets the update with the grant.
    this.#network.push(() => this.stores.get(standby)?.answer(update) && this.#takeEffect(name, grant))
  }

  /** A holder lets go of a grant, or gives up one that has not arrived. One coordinator hears of it. */
  #release(one: Coordinator): void {
    const name = this.#pick(NAMES)
    const grant = one.held?.get(name)
    if (grant === undefined) return
    this.holders.delete(grant)
    this.#released.add(grant)
    one.held?.delete(name)
    one.primary.note(name, undefined)
  }

  #run(one: Coordinator): void {
    one.primary.step(this.#nowMs)
    const stored = one.pending.filter(({ position }) => position <= one.primary.stored)
    one.pending = one.pending.slice(stored.length)
    for (const { name, grant } of stored) this.#takeEffect(name, grant)
  }

  #takeEffect(name: string, grant: number): void {
    if (this.#released.has(grant) || this.holders.has(grant)) return
    if ([...this.holders.values()].includes(name)) this.counts.doubleGrants += 1
    this.holders.set(grant, name)
    this.counts.grants += 1
  }

  #apply(one: Coordinator, effect: StandbyEffect): void {
    if (effect.type === 'call') return this.#call(one, effect.to, effect.call)
    if (effect.type === 'name') one.written = effect.copies
    else {
      this.counts.takeovers += 1
      this.#open(one, effect.entries)
    }
  }

  /** The caller may time out. The call can still arrive after that, and more than once. */
  #call(one: Coordinator, to: string, call: Call): void {
    const store = this.stores.get(to) as CopyStore
    const answer = (value: Answer | undefined) => one.primary.answered(to, call, value, this.#nowMs)
    this.#network.push(() => {
      const isLost = !this.#isReliable && this.#random() < 0.1
      const value = isLost ? undefined : store.answer(call)
      this.#network.push(() => answer(value))
      if (!this.#isReliable && this.#random() < 0.2) this.#network.push(() => store.answer(call))
    })
  }
}

function run(seed: number): World {
  const world = new World(seed)
  for (let step = 0; step < 400; step++) world.step()
  return world
}

const SEEDS = Array.from(
  { length: Number(process.env['SKEIN_STANDBY_SEEDS'] ?? 200) },
  (_, index) => index + 1,
)

test('no name has two holders, and a quiet coordinator ends with a standby and no other copy in use', () => {
  const totals = { grants: 0, takeovers: 0 }
  for (const seed of SEEDS) {
    const world = run(seed)
    for (let round = 0; round < 20; round++) {
      if (round === 10) world.handOver()
      world.settle()
    }
    const { committed, primary, pending } = world.latest
    expect({ seed, doubleGrants: world.counts.doubleGrants, pending }).toEqual({
      seed,
      doubleGrants: 0,
      pending: [],
    })
    expect(committed).toEqual({ term: primary.id.term, uids: [world.latest.self.uid, expect.any(String)] })
    for (const uid of committed?.uids ?? []) expect(world.stores.get(uid)?.size).toBe(1)
    totals.grants += world.counts.grants
    totals.takeovers += world.counts.takeovers
  }
  expect(totals.grants).toBeGreaterThan(3 * SEEDS.length)
  expect(totals.takeovers).toBeGreaterThan(3 * SEEDS.length)
})

test('the check finds two holders if a sealed copy still acknowledges updates', () => {
  const { answer } = CopyStore.prototype
  using _seal = vi.spyOn(Primary.prototype, 'isSealed', 'get').mockReturnValue(false)
  using _answer = vi.spyOn(CopyStore.prototype, 'answer').mockImplementation(function (
    this: CopyStore,
    call,
  ) {
    return answer.call(this, call) || call.type === 'update'
  })
  expect(SEEDS.some((seed) => run(seed).counts.doubleGrants > 0)).toBe(true)
})
