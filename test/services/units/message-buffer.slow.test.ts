/** The message buffer in virtual time: boundary cases, then random schedules. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { DELIVERY_LIMITS } from '../../../src/services/units/delivery/limits.js'
import {
  type BufferInput,
  MessageBuffer,
  type UnitLocation,
  type UnitMessage,
} from '../../../src/services/units/delivery/message-buffer.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'

const at = (uid: string, mark = 1): UnitLocation => ({ isAvailable: true, uid, mark })
const away = (uid: string, mark = 1): UnitLocation => ({
  isAvailable: false,
  obstacle: 'unreachable',
  uid,
  mark,
})

function bufferOf() {
  const room = new MessageBuffer()
  let nowMs = 0
  const effectsOf = (inputs: readonly BufferInput[] = []) =>
    room.handle(inputs, nowMs).map((effect) => {
      if (effect.type === 'send') return `${effect.id} to ${effect.uid}`
      return `${effect.id} ${effect.type}${effect.type === 'expired' ? ` ${effect.obstacle}` : ''}`
    })
  let lastId = 0
  const handOver = (location: UnitLocation, rest: Partial<UnitMessage> = {}) => {
    lastId += 1
    const message = { id: lastId, unit: 'u', bytes: 1, deadlineMs: 60_000, idempotent: false, ...rest }
    return effectsOf([{ type: 'submitted', message, location }])
  }
  const pass = (ms: number) => {
    nowMs += ms
    return effectsOf()
  }
  return { room, effectsOf, handOver, pass }
}

describe('a message to a unit', () => {
  it('goes at once to an owner that can be reached, and leaves no timer behind', () => {
    const { room, effectsOf, handOver } = bufferOf()
    expect(handOver(at('a'))).toEqual(['1 to a'])
    expect(room.nextDeadline()).toBeUndefined()
    expect(effectsOf([{ type: 'answered', id: 1 }])).toEqual([])
    expect([room.size, [...room.units()]]).toEqual([0, []])
  })

  it('waits while the owner is unreachable, then goes to the next owner in order', () => {
    const { effectsOf, handOver } = bufferOf()
    expect([handOver(away('a')), handOver(away('a')), handOver(away('a'))]).toEqual([[], [], []])
    expect(effectsOf([{ type: 'moved', unit: 'other', location: at('b', 2) }])).toEqual([])
    expect(effectsOf([{ type: 'moved', unit: 'u', location: at('b', 2) }])).toEqual([
      '1 to b',
      '2 to b',
      '3 to b',
    ])
  })

  it('fails at its deadline, and reports what it was waiting for', () => {
    const { room, handOver, pass } = bufferOf()
    handOver(away('a'), { deadlineMs: 500 })
    handOver(
      { isAvailable: false, obstacle: 'start', uid: undefined, mark: 0 },
      { deadlineMs: 400, unit: 'v' },
    )
    expect(room.nextDeadline()).toBe(400)
    expect(pass(399)).toEqual([])
    expect(pass(1)).toEqual(['2 expired start'])
    expect(room.nextDeadline()).toBe(500)
    expect(pass(100)).toEqual(['1 expired unreachable'])
    expect([room.size, room.nextDeadline()]).toEqual([0, undefined])
  })

  it('that may have been handled is sent again only if it is idempotent', () => {
    const { room, effectsOf, handOver } = bufferOf()
    handOver(at('a'))
    handOver(at('a'), { idempotent: true })
    const broken = [1, 2].map((id) => ({ type: 'interrupted', id }) as const)
    expect(effectsOf([{ type: 'moved', unit: 'u', location: away('a') }, ...broken])).toEqual([
      '1 interrupted',
    ])
    expect(room.nextDeadline()).toBe(60_000)
    expect(effectsOf([{ type: 'moved', unit: 'u', location: at('b', 2) }])).toEqual(['2 to b'])
  })

  it('refused by the old owner goes to the new one at once', () => {
    const { effectsOf, handOver } = bufferOf()
    handOver(at('a'))
    expect(effectsOf([{ type: 'moved', unit: 'u', location: at('b', 2) }])).toEqual([])
    expect(effectsOf([{ type: 'refused', id: 1 }])).toEqual(['1 to b'])
  })

  it('refused by the owner is retried alone with backoff, and the others follow once it is accepted', () => {
    const { effectsOf, handOver, pass } = bufferOf()
    for (let count = 0; count < 3; count += 1) handOver(at('a'))
    expect(effectsOf([1, 2, 3].map((id) => ({ type: 'refused', id }) as const))).toEqual([])
    expect(handOver(at('a'))).toEqual([])
    expect([pass(99), pass(1)]).toEqual([[], ['1 to a']])
    expect(effectsOf([{ type: 'refused', id: 1 }])).toEqual([])
    expect([pass(199), pass(1)]).toEqual([[], ['1 to a']])
    expect(effectsOf([{ type: 'answered', id: 1 }])).toEqual(['2 to a', '3 to a', '4 to a'])
  })

  it('sent as a trial unblocks the others if it is neither refused nor answered', () => {
    const { effectsOf, handOver, pass } = bufferOf()
    handOver(at('a'))
    handOver(at('a'))
    effectsOf([
      { type: 'refused', id: 1 },
      { type: 'refused', id: 2 },
    ])
    expect(pass(DELIVERY_LIMITS.retryMinMs)).toEqual(['1 to a'])
    expect([pass(DELIVERY_LIMITS.trialMs - 1), pass(1)]).toEqual([[], ['2 to a']])
  })

  it('on trial that is cancelled is followed by the next trial', () => {
    const { effectsOf, handOver, pass } = bufferOf()
    for (let count = 0; count < 3; count += 1) handOver(at('a'))
    effectsOf([1, 2, 3].map((id) => ({ type: 'refused', id }) as const))
    pass(DELIVERY_LIMITS.retryMinMs)
    expect(effectsOf([{ type: 'canceled', id: 1 }])).toEqual(['2 to a'])
  })
})

describe('the capacity', () => {
  const { unitMessagesMax, unitBytesMax, heldMessagesMax, heldBytesMax } = DELIVERY_LIMITS

  it('of one unit counts queued and in-flight messages, and is freed by a response', () => {
    const { effectsOf, handOver } = bufferOf()
    const sent = Array.from({ length: unitMessagesMax }, () => handOver(at('a'))).flat()
    expect(sent.at(-1)).toBe(`${unitMessagesMax} to a`)
    expect(handOver(at('a'))).toEqual([`${unitMessagesMax + 1} full`])
    expect(handOver(at('a'), { unit: 'v' })).toEqual([`${unitMessagesMax + 2} to a`])
    effectsOf([{ type: 'answered', id: 1 }])
    expect(handOver(at('a'))).toEqual([`${unitMessagesMax + 3} to a`])
  })

  it('of one unit is bounded in bytes', () => {
    const { handOver } = bufferOf()
    expect(handOver(away('a'), { bytes: unitBytesMax })).toEqual([])
    expect(handOver(away('a'), { bytes: 1 })).toEqual(['2 full'])
    expect(handOver(away('a'), { bytes: unitBytesMax + 1, unit: 'v' })).toEqual(['3 full'])
  })

  it('of all units is bounded in messages and bytes', () => {
    const many = bufferOf()
    for (let id = 0; id < heldMessagesMax; id += 1)
      many.handOver(away('a'), { unit: `${id % (heldMessagesMax / unitMessagesMax)}` })
    expect(many.handOver(away('a'), { unit: 'v' })).toEqual([`${heldMessagesMax + 1} full`])
    const large = bufferOf()
    for (let id = 0; id < heldBytesMax / unitBytesMax; id += 1)
      large.handOver(away('a'), { unit: `${id}`, bytes: unitBytesMax })
    expect(large.handOver(away('a'), { unit: 'v' })).toEqual([expect.stringContaining('full')])
  })
})

describe('entities of one shard', () => {
  const { unitMessagesMax } = DELIVERY_LIMITS
  const { ownerMessagesMax, ownerShareMin } = UNIT_LIMITS

  it('have separate queues, and move together', () => {
    const { effectsOf, handOver } = bufferOf()
    for (let count = 0; count < unitMessagesMax; count += 1) handOver(away('a'), { entity: 'slow' })
    expect(handOver(away('a'), { entity: 'slow' })).toEqual([`${unitMessagesMax + 1} full`])
    expect(handOver(away('a'), { entity: 'quick' })).toEqual([])
    const moved = effectsOf([{ type: 'moved', unit: 'u', location: at('b', 2) }])
    expect([moved.length, moved.at(-1)]).toEqual([unitMessagesMax + 1, `${unitMessagesMax + 2} to b`])
  })

  it('keep capacity beside slow entities, and take none from units', () => {
    const { handOver } = bufferOf()
    const { heldMessagesMax, heldBytesMax, unitBytesMax } = DELIVERY_LIMITS
    let taken = 0
    for (let id = 0; id < 2 * heldMessagesMax; id += 1)
      if (handOver(away('a'), { entity: `slow-${id % 16}` }).length === 0) taken += 1
    expect(taken).toBeGreaterThan(heldMessagesMax)
    expect(taken).toBeLessThan(heldMessagesMax + unitMessagesMax)
    for (let count = 0; count < 1000; count += 1) expect(handOver(away('a'), { entity: 'quick' })).toEqual([])
    expect(handOver(away('a'), { unit: 'v' })).toEqual([])
    const large = bufferOf()
    for (let id = 0; id < 32; id += 1)
      large.handOver(away('a'), { entity: `${id % 8}`, bytes: unitBytesMax / 4 })
    expect(large.handOver(away('a'), { entity: 'quick', bytes: heldBytesMax / 16 })).toEqual([])
  })

  it('are not delayed when another entity declines', () => {
    const { effectsOf, handOver } = bufferOf()
    handOver(at('a'), { entity: 'full' })
    effectsOf([{ type: 'refused', id: 1 }])
    expect(handOver(at('a'), { entity: 'full' })).toEqual([])
    expect(handOver(at('a'), { entity: 'quick' })).toEqual(['3 to a'])
  })

  it('blame the backlog, and no refusal, if a message expires at the in-flight limit', () => {
    const { handOver, pass } = bufferOf()
    for (const entity of ['one', 'two'])
      for (let count = 0; count < 4000; count += 1) handOver(at('a'), { entity })
    expect(handOver(at('a'), { entity: 'two', deadlineMs: 1000 })).toEqual([])
    expect(pass(1000)).toEqual(['8001 expired backlog'])
  })

  it('share the in-flight limit of their owner', () => {
    const { room, effectsOf, handOver } = bufferOf()
    let lastId = 0
    for (let round = 0; round < 2; round += 1) {
      const under: number[] = []
      for (const entity of ['a', 'b', 'c', 'd'])
        for (let count = 0; count < unitMessagesMax; count += 1) {
          lastId += 1
          if (handOver(at('x'), { entity }).length > 0) under.push(lastId)
        }
      expect(under.length).toBeGreaterThan(ownerMessagesMax * 0.75)
      expect(under.length).toBeLessThan(ownerMessagesMax + 4 * ownerShareMin)
      lastId += 1
      expect(handOver(at('x'), { entity: 'fresh' })).toEqual([`${lastId} to x`])
      // Each response frees room for the next message, until all are answered.
      const answered = [lastId, ...under]
      for (const id of answered)
        for (const effect of effectsOf([{ type: 'answered', id }])) answered.push(Number.parseInt(effect, 10))
      expect(answered).toHaveLength(4 * unitMessagesMax + 1)
      expect([room.size, room.nextDeadline()]).toEqual([0, undefined])
    }
  })
})

interface Step {
  readonly afterMs: number
  readonly what: 'message' | 'idempotent' | 'move' | 'cut' | 'heal' | 'stop' | 'start' | 'giveUp'
  readonly unit: number
  readonly node: number
}

const STEP: fc.Arbitrary<Step> = fc.record({
  afterMs: fc.nat(400),
  what: fc.constantFrom('message', 'message', 'idempotent', 'move', 'cut', 'heal', 'stop', 'start', 'giveUp'),
  unit: fc.nat(1),
  node: fc.nat(2),
})

const TIMEOUT_MS = 5000
const TRIP_MS = 5
const NEWS_MS = 300

/** Units that move, stop and start, over failing connections. The buffer learns of changes late. */
class BufferWorld {
  readonly clock = new VirtualClock()
  readonly room = new MessageBuffer()
  readonly ends = new Map<number, string>()
  readonly handled = new Map<number, number>()
  readonly messages = new Map<number, UnitMessage>()
  readonly faults: string[] = []
  readonly #cut = new Set<number>()
  readonly #units = [0, 1].map(() => ({ node: 0, isRunning: true, mark: 1 }))
  /** The locations as this node knows them. */
  readonly #places = [at('0'), at('0')]
  #timer: { cancel(): void } | undefined

  take({ what, unit, node }: Step): void {
    const runs = this.#units[unit]!
    if (what === 'message' || what === 'idempotent') return this.#handOver(`${unit}`, what === 'idempotent')
    if (what === 'giveUp') {
      const id = [...this.messages.keys()].find((candidate) => !this.ends.has(candidate))
      if (id !== undefined) this.#end(id, 'canceled')
      if (id !== undefined) this.run([{ type: 'canceled', id }])
      return
    }
    if (what === 'cut') this.#cut.add(node)
    else if (what === 'heal') this.#cut.delete(node)
    else if (what === 'stop') runs.isRunning = false
    else {
      // In half of the cases, a restart on the same node does not change the directory.
      if (what === 'move' || node > 0) runs.mark += 1
      if (what === 'move') runs.node = node
      runs.isRunning = true
    }
    const places = [0, 1].map((unit) => this.#placeOf(unit))
    this.clock.schedule(NEWS_MS, () => this.#learn(places))
  }

  #learn(places: readonly UnitLocation[]): void {
    this.#places.splice(0, 2, ...places)
    this.run(places.map((location, unit) => ({ type: 'moved', unit: `${unit}`, location })))
  }

  run(inputs: readonly BufferInput[]): void {
    let last = 0
    for (const effect of this.room.handle(inputs, this.clock.nowMs())) {
      if (effect.type !== 'send') {
        this.#end(effect.id, effect.type)
        continue
      }
      const message = this.messages.get(effect.id)!
      if (this.ends.has(effect.id)) this.faults.push(`${effect.id} sent after its end`)
      if (message.unit === '0') {
        if (effect.id < last) this.faults.push(`${effect.id} sent after ${last}`)
        last = effect.id
      }
      if (effect.timeoutMs > message.deadlineMs - this.clock.nowMs() && effect.timeoutMs > 1)
        this.faults.push(`${effect.id} may take longer than its deadline`)
      this.clock.schedule(TRIP_MS, () => this.#arrive(message, Number(effect.uid)))
    }
    this.#timer?.cancel()
    const dueMs = this.room.nextDeadline()
    this.#timer =
      dueMs === undefined ? undefined : this.clock.schedule(dueMs - this.clock.nowMs(), () => this.run([]))
  }

  heal(): void {
    this.#cut.clear()
    for (const unit of this.#units) unit.isRunning = true
    const places = [0, 1].map((unit) => this.#placeOf(unit))
    this.clock.schedule(NEWS_MS, () => this.#learn(places))
  }

  #handOver(unit: string, idempotent: boolean): void {
    const id = this.messages.size + 1
    const deadlineMs = this.clock.nowMs() + TIMEOUT_MS
    const message = { id, unit, bytes: 1, deadlineMs, idempotent }
    this.messages.set(id, message)
    this.run([{ type: 'submitted', message, location: this.#places[Number(unit)]! }])
  }

  #placeOf(unit: number): UnitLocation {
    const { node, mark } = this.#units[unit]!
    return this.#cut.has(node) ? away(`${node}`, mark) : at(`${node}`, mark)
  }

  #arrive(message: UnitMessage, node: number): void {
    const { id } = message
    const runs = this.#units[Number(message.unit)]!
    const isLost = this.#cut.has(node)
    const isHere = runs.node === node && runs.isRunning
    // Half of the messages on a failed connection were handled.
    if (isHere && (!isLost || id % 2 === 0)) this.handled.set(id, (this.handled.get(id) ?? 0) + 1)
    this.clock.schedule(TRIP_MS, () => {
      if (this.ends.has(id)) return
      if (!isLost && isHere) this.#end(id, 'answered')
      this.run([{ type: isLost ? 'interrupted' : isHere ? 'answered' : 'refused', id }])
    })
  }

  #end(id: number, how: string): void {
    if (this.ends.has(id)) this.faults.push(`${id} ended twice: ${this.ends.get(id)}, ${how}`)
    this.ends.set(id, how)
    if (this.clock.nowMs() > this.messages.get(id)!.deadlineMs + 2 * TRIP_MS)
      this.faults.push(`${id} ended too late`)
  }
}

describe('under random moves, partitions, stops and starts', () => {
  it('every message settles once by its deadline, and only safe ones are resent', () => {
    const property = fc.property(fc.array(STEP, { minLength: 10, maxLength: 80 }), (steps) => {
      const world = new BufferWorld()
      for (const step of steps) {
        world.clock.runFor(step.afterMs)
        world.take(step)
      }
      // After recovery, every message with enough time left is answered.
      const late = [...world.messages.values()].filter(
        ({ id, deadlineMs }) =>
          !world.ends.has(id) && deadlineMs > world.clock.nowMs() + 2 * DELIVERY_LIMITS.retryMaxMs,
      )
      world.heal()
      world.clock.runFor(TIMEOUT_MS + 100)
      expect(world.faults).toEqual([])
      expect([...world.ends.keys()].sort((a, b) => a - b)).toEqual([...world.messages.keys()])
      expect(late.filter(({ id }) => !['answered', 'interrupted'].includes(world.ends.get(id)!))).toEqual([])
      for (const [id, times] of world.handled)
        if (times > 1) expect(world.messages.get(id)!.idempotent).toBe(true)
      expect([world.room.size, world.room.nextDeadline()]).toEqual([0, undefined])
    })
    fc.assert(property, { numRuns: 500 })
  })
})
