/** What holds of every session, whatever happens to frames and nodes. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { randomInteger } from '../../../src/base/time/random.js'
import type { Session } from '../../../src/services/sessions/session.js'
import { Ledger, MemoryStorage, numbered, type TestNode, upTo, World } from './world.js'

const SEEDS = fc.nat(0x7fffffff)
const MESSAGES = 400
const TROUBLED_MS = 20_000
const HEALED_MS = 120_000

const FAULTS = fc.record({
  loss: fc.constantFrom(0, 0.05, 0.3),
  doubling: fc.constantFrom(0, 0.2),
  latencyMaxMs: fc.constantFrom(1, 20, 300),
})

/** Runs `act` at random times until the faults end. */
function atTimes(world: World, meanMs: number, act: () => void): void {
  const next = () => {
    const delayMs = Math.ceil(-Math.log(1 - world.random()) * meanMs)
    world.clock.schedule(delayMs, () => {
      if (world.clock.nowMs() > TROUBLED_MS) return
      act()
      next()
    })
  }
  next()
}

function cutsAndHeals(world: World): void {
  atTimes(world, 3000, () => {
    world.isCut = !world.isCut
  })
  world.clock.schedule(TROUBLED_MS, () => {
    world.isCut = false
    world.faults = { loss: 0, doubling: 0, latencyMaxMs: 5 }
  })
}

/** A service that stores its results together with its position. Some handlers are slow. */
function serve(node: TestNode, ledger: Ledger, isSlow: boolean): void {
  node.sessions.resume((session) => ledger.places.get(session) ?? 0)
  node.handle('work', (bytes, context) => {
    if (!isSlow || node.world.random() < 0.5) return ledger.take(bytes, context)
    const copy = bytes.slice()
    return new Promise<void>((resolve) => {
      node.world.clock.schedule(randomInteger(node.world.random, 0, 30), () => {
        if (!node.isUp) return
        ledger.take(copy, context)
        resolve()
      })
    })
  })
}

/** A sender that is killed at random, and resumes after its last persisted message. */
class Client {
  readonly sent: number[] = []
  readonly #world: World
  readonly #storage = new MemoryStorage()
  #made = 0
  /** Undefined while it is being opened. */
  #session: Session | undefined

  constructor(world: World) {
    this.#world = world
    this.#storage.sessions.delay = () =>
      new Promise((resolve) => void world.clock.schedule(randomInteger(world.random, 0, 20), resolve))
  }

  get isDone(): boolean {
    return this.sent.length >= MESSAGES && this.#session?.waiting.messages === 0
  }

  async start(): Promise<void> {
    this.#session = undefined
    this.#storage.sessions.crash()
    const { sessions } = this.#world.start('a', this.#storage)
    this.#session = await sessions.open('b', { durable: 'out' })
    // Unpersisted messages were never sent, and new ones take their numbers.
    this.sent.length = this.#session.sequence
  }

  restart(): void {
    if (this.#session !== undefined) void this.start()
  }

  produce(): void {
    const { random } = this.#world
    for (let left = randomInteger(random, 1, 20); left > 0 && this.sent.length < MESSAGES; left -= 1) {
      if (this.#session === undefined) return
      this.#session.send('work', numbered(this.#made, randomInteger(random, 4, 3000)))
      this.sent.push(this.#made)
      this.#made += 1
    }
  }
}

test('delivery is once and in order despite loss, duplication, reordering, partitions and restarts', async () => {
  await fc.assert(
    fc.asyncProperty(SEEDS, FAULTS, fc.boolean(), fc.boolean(), async (seed, faults, isSlow, restarts) => {
      const world = new World(seed)
      world.faults = faults
      const ledger = new Ledger()
      const client = new Client(world)
      const startReceiver = () => serve(world.start('b'), ledger, isSlow)
      startReceiver()
      await client.start()
      atTimes(world, 200, () => client.produce())
      cutsAndHeals(world)
      if (restarts) {
        atTimes(world, 4000, startReceiver)
        atTimes(world, 4000, () => client.restart())
      }
      await world.runUntil(() => false, TROUBLED_MS)
      const isDone = () => {
        client.produce()
        return client.isDone
      }
      expect(await world.runUntil(isDone, HEALED_MS)).toBe(true)
      expect(ledger.seen).toEqual(client.sent)
    }),
    { numRuns: 40 },
  )
})

test('delayed frames do not revive an ended session', async () => {
  const world = new World()
  const ledger = new Ledger()
  const b = world.start('b')
  b.handle('work', (bytes, context) => ledger.take(bytes, context))
  const a = world.start('a')
  const carried: Uint8Array[] = []
  const carry = world.carry.bind(world)
  world.carry = (from, to, frame) => {
    if (from === a) carried.push(new Uint8Array(frame))
    return carry(from, to, frame)
  }
  const session = await a.sessions.open('b')
  for (const number of upTo(5)) session.send('work', numbered(number))
  expect(await world.runUntil(() => session.waiting.messages === 0, 1000)).toBe(true)
  await session.close()
  await world.runUntil(() => false, 1000)
  // A network may double what it carries, and deliver it late.
  for (const frame of carried) b.sessions.onFrame(a.sender, frame)
  await world.runUntil(() => false, 1000)
  expect(ledger.seen).toEqual(upTo(5))
})
