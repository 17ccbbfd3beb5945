/** After a pause, an owner withholds its output, and stops unless a member confirms its membership. */
import { describe, expect, test } from 'vitest'
import { SkeinError } from '../../../src/errors.js'
import { PAUSE_ALLOWANCE_MS, WorkPermit } from '../../../src/services/coordination/permit.js'
import type { ShellClock } from '../../../src/time/clock.js'
import { member, ScriptedNode } from '../units/scripted-node.js'

const MARGIN_MS = 10_000
const LIMIT_MS = MARGIN_MS + PAUSE_ALLOWANCE_MS
/** Longer than the confirmation timeout. */
const TIMEOUT_MS = 4000

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** The clock of a process that can be paused. */
class Loop implements ShellClock {
  #nowMs = 0
  readonly #timers = new Set<{ readonly atMs: number; readonly task: () => void }>()

  nowMs(): number {
    return this.#nowMs
  }

  schedule(delayMs: number, task: () => void): { cancel(): void } {
    const timer = { atMs: this.#nowMs + delayMs, task }
    this.#timers.add(timer)
    return { cancel: () => void this.#timers.delete(timer) }
  }

  get timers(): number {
    return this.#timers.size
  }

  /** Time passes, and nothing runs. */
  stall(ms: number): void {
    this.#nowMs += ms
  }

  async turn(ms = 0): Promise<void> {
    for (const endMs = this.#nowMs + ms; ; this.#nowMs += 100) {
      for (const timer of [...this.#timers])
        if (timer.atMs <= this.#nowMs && this.#timers.delete(timer)) timer.task()
      await settled()
      if (this.#nowMs >= endMs) return
    }
  }
}

class Node extends ScriptedNode {
  readonly loop = new Loop()
  /** The response of the other member. Undefined means silence. */
  word: Uint8Array | SkeinError | undefined
  asked = 0
  stops = 0
  readonly permit = new WorkPermit(
    { ...this.runtime, clock: this.loop },
    MARGIN_MS,
    () => {
      this.stops += 1
    },
    this.authorityWithoutLeases(),
  )

  override async request(): Promise<Uint8Array> {
    this.asked += 1
    if (this.word instanceof Uint8Array) return this.word
    throw this.word ?? new SkeinError('ERR_SKEIN_TIMEOUT', 'no answer')
  }
}

function running(): Node {
  const node = new Node('ab')
  node.permit.setInUse(true)
  return node
}

const outcome = (task: Promise<unknown>): Promise<unknown> =>
  task.then(
    () => 'kept',
    (error) => error.code,
  )
const never = () => false

describe('an owner that was paused for longer than the removal margin', () => {
  test('saves nothing until a member confirms it', async () => {
    const node = running()
    await node.loop.turn(1000)
    expect(node.asked).toBe(0)
    node.loop.stall(LIMIT_MS + 1000)
    expect(node.permit.isValid).toBe(false)
    const kept = outcome(node.permit.require('job', never))
    await settled()
    node.word = Uint8Array.of(1)
    await node.loop.turn(1000)
    expect(await kept).toBe('kept')
    expect(node.permit.isValid).toBe(true)
    await node.loop.turn(TIMEOUT_MS)
    expect(node.stops).toBe(0)
  })

  test('stops each time that confirmation is missing or denied', async () => {
    const node = running()
    for (const [stops, word] of [undefined, Uint8Array.of(0)].entries()) {
      node.word = word
      node.loop.stall(LIMIT_MS + 1000)
      const kept = outcome(node.permit.require('job', never))
      await node.loop.turn(TIMEOUT_MS)
      expect(await kept).toBe('ERR_SKEIN_FENCED')
      expect(node.stops).toBe(stops + 1)
      node.word = Uint8Array.of(1)
      await node.loop.turn(1000)
      expect(node.permit.isValid).toBe(true)
    }
  })

  test('does not acknowledge a write that overlapped the pause', async () => {
    const node = running()
    const written: number[] = []
    const claim = {
      fence: 1,
      snapshot: undefined,
      save: async ([byte = 0]: Uint8Array) => {
        node.loop.stall(LIMIT_MS + 1000)
        return written.push(byte)
      },
      discard: async () => {},
    }
    const kept = outcome(node.permit.guard('job', () => claim.save(Uint8Array.of(7)), never))
    await settled()
    await node.loop.turn(TIMEOUT_MS)
    expect(written).toEqual([7])
    expect(await kept).toBe('ERR_SKEIN_FENCED')
  })
})

test('repeated event loop lag stops the units', async () => {
  const node = running()
  let passedMs = 0
  for (; node.stops === 0; passedMs += 4100) {
    expect(passedMs).toBeLessThan(2 * LIMIT_MS)
    node.loop.stall(4000)
    await node.loop.turn(100)
  }
  expect(passedMs).toBeGreaterThan(LIMIT_MS)
})

test('occasional lag stops nothing, even with no member to ask', async () => {
  const node = running()
  node.members = [member('a'), member('b', { reachability: 'unreachable' })]
  for (let i = 0; i < 50; i++) {
    node.loop.stall(1500)
    await node.loop.turn(60_000)
  }
  expect(node.stops).toBe(0)
  expect(node.permit.isValid).toBe(true)
})

test('a lone member needs no confirmation', async () => {
  const node = running()
  node.members = [member('a')]
  node.loop.stall(LIMIT_MS + 1000)
  await node.loop.turn(TIMEOUT_MS)
  expect([node.stops, node.permit.isValid]).toEqual([0, true])
})

test('a confirmation ends the wait, even if another pause precedes the next tick', async () => {
  const node = new Node('ab')
  node.word = Uint8Array.of(1)
  node.permit.setInUse(true)
  for (let stalls = 0; stalls < 3; stalls++) {
    node.loop.stall(2 * LIMIT_MS)
    await node.loop.turn()
  }
  expect([node.stops, node.permit.isValid]).toEqual([0, true])
})

test('confirms only members, and only while its own permit is valid', () => {
  const node = running()
  const wordFor = (nodeId: string) =>
    (node.deliver('skein:member', Uint8Array.of(), member(nodeId)) as Uint8Array)[0]
  expect([wordFor('b'), wordFor('f')]).toEqual([1, 0])
  node.loop.stall(LIMIT_MS + 1000)
  expect(wordFor('b')).toBe(0)
})

test('without units no pause is counted, and no timer is left', async () => {
  const node = running()
  node.permit.setInUse(false)
  expect(node.loop.timers).toBe(0)
  node.loop.stall(LIMIT_MS + 1000)
  expect(node.permit.isValid).toBe(true)
  node.permit.setInUse(true)
  await node.loop.turn(1000)
  expect([node.permit.isValid, node.asked]).toEqual([true, 0])
})
