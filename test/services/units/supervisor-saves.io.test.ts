/** One supervised unit, with a store and a clock that the test controls. */
import { describe, expect, test } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import { RequestDeclined } from '../../../src/messaging/failures.js'
import type { Snapshot } from '../../../src/services/snapshots/snapshot-store.js'
import { UnitClaim } from '../../../src/services/snapshots/unit-claim.js'
import { UnitSupervisor } from '../../../src/services/units/lifecycle/supervisor.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import type { RunningUnit, UnitContext } from '../../../src/services/units/unit.js'
import { waitFor } from '../../support/wait.js'
import { ScriptedNode } from './scripted-node.js'

const ask = async (supervisor: UnitSupervisor, bytes: Uint8Array) => supervisor.handle(bytes)

/** A unit whose store takes one snapshot at a time, as the real ones do. */
function live(
  start: (context: UnitContext, snapshot: Uint8Array | undefined) => RunningUnit,
  fault?: () => void,
) {
  const { clock, events, runtime } = new ScriptedNode()
  const kept: string[] = []
  const owned: number[] = []
  let isWriting = false
  const supervisor = new UnitSupervisor(
    'unit',
    { isPersisted: true, intervalMs: 1000, start },
    {
      runtime,
      claim: async (fence) =>
        new UnitClaim({
          fence,
          snapshot: snapshotOf(kept),
          save: async (bytes) => {
            fault?.()
            expect(isWriting).toBe(false)
            isWriting = true
            await new Promise(setImmediate)
            isWriting = false
            return kept.push(Buffer.from(bytes).toString())
          },
          discard: async () => {},
        }),
      fence: 1,
      started: (fence) => void owned.push(fence),
      stopped: () => {},
      ready: async () => {},
    },
  )
  return { supervisor, clock, events, kept, owned }
}

function snapshotOf(kept: readonly string[]): Snapshot | undefined {
  const last = kept.at(-1)
  if (last === undefined) return undefined
  const owner = { nodeId: 'a', uid: '1' }
  return { unit: 'unit', fence: 1, version: kept.length, owner, savedAtMs: 0, bytes: Buffer.from(last) }
}

describe('a unit that saves', () => {
  test('through its context does not wait for the current handler', async () => {
    const { supervisor, kept } = live((context) => ({
      snapshot: () => Buffer.from('in the middle'),
      handle: async () => Uint8Array.of((await context.save()) ?? 0),
    }))
    await waitFor(() => supervisor.isRunning)
    expect(await ask(supervisor, Uint8Array.of())).toEqual(Uint8Array.of(1))
    expect(kept).toEqual(['in the middle'])
  })

  test('through its handle times out if a handler awaits that save', async () => {
    const { supervisor, clock } = live(() => ({
      snapshot: () => Buffer.from('never'),
      handle: async () => void (await supervisor.save()),
    }))
    await waitFor(() => supervisor.isRunning)
    const handled = ask(supervisor, Uint8Array.of())
    await new Promise(setImmediate)
    clock.runFor(UNIT_LIMITS.turnMs)
    await expect(handled).rejects.toMatchObject({ code: 'ERR_SKEIN_TIMEOUT' })
  })

  test('persists the state at the time of the call, one write at a time', async () => {
    const state = Buffer.from('a')
    const { supervisor, kept } = live(() => ({ snapshot: () => state }))
    await waitFor(() => supervisor.isRunning)
    const first = supervisor.save()
    const second = supervisor.save()
    await new Promise<void>((resolve) => queueMicrotask(resolve))
    await new Promise<void>((resolve) => process.nextTick(resolve))
    state.write('b')
    expect(await first).toBe(1)
    expect(await second).toBeUndefined()
    expect(await supervisor.save()).toBe(2)
    expect(kept).toEqual(['a', 'b'])
  })

  test('batches the saves of one turn, and those during a write', async () => {
    let state = 0
    const { supervisor, kept } = live((context) => ({
      snapshot: () => Buffer.from(`${state}`),
      work: (async () => {
        for (let round = 0; round < 2; round += 1) {
          const saves = Array.from({ length: 5 }, () => {
            state += 1
            return context.save()
          })
          await Promise.all(saves)
        }
      })(),
    }))
    await waitFor(() => kept.length === 2)
    await supervisor.save()
    expect(kept).toEqual(['5', '10'])
  })

  test('completes each snapshot within the interval', async () => {
    const spans: [takenMs: number, keptMs: number][] = []
    const { supervisor, clock } = live(() => ({
      save: async () => {
        const takenMs = clock.nowMs()
        await new Promise<void>((resolve) => void clock.schedule(200, resolve))
        return spans.push([takenMs, clock.nowMs()])
      },
    }))
    while (spans.length < 4) {
      await new Promise(setImmediate)
      clock.runFor(100)
    }
    supervisor.stop('closed')
    expect(spans.slice(1).map(([, keptMs], i) => keptMs - spans[i]![0])).toEqual([800, 800, 800])
  })

  test.each(['fenced', 'closed', 'failed'] as const)(
    'gets no acknowledgement after it has stopped as %s',
    async (how) => {
      let fail = (_error: Error) => {}
      const { supervisor, kept } = live((context) => ({
        snapshot: () => Buffer.from('late'),
        work:
          how === 'failed'
            ? new Promise((_resolve, reject) => {
                fail = reject
              })
            : undefined,
        handle: async () => {
          if (how === 'failed') fail(new Error('its run has thrown'))
          else supervisor.stop(how)
          await new Promise(setImmediate)
          await context.save()
        },
      }))
      await waitFor(() => supervisor.isRunning)
      await expect(ask(supervisor, Uint8Array.of())).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
      expect(kept).toEqual([])
    },
  )

  test('succeeds during a handoff, and is rejected afterwards', async () => {
    let state = 'working'
    let save = async (): Promise<unknown> => undefined
    const { supervisor, kept } = live((context) => {
      save = context.save
      const stop = async () => {
        state = 'stopping'
        await save()
      }
      return { snapshot: () => Buffer.from(state), stop }
    })
    await waitFor(() => supervisor.isRunning)
    supervisor.stop('handedOver')
    await supervisor.ended
    state = 'late'
    // An unawaited save must not cause an unhandled rejection.
    void save()
    await expect(save()).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
    expect(kept).toEqual(['working', 'stopping'])
  })

  test('lets no slow snapshot replace a later one', async () => {
    const asked: ((bytes: Uint8Array) => void)[] = []
    let save = async (): Promise<unknown> => undefined
    const { supervisor, kept } = live((context) => {
      save = context.save
      return { snapshot: () => new Promise((resolve) => void asked.push(resolve)) }
    })
    await waitFor(() => supervisor.isRunning)
    const [slow, quick] = [save(), save()]
    asked[1]?.(Buffer.from('later'))
    await quick
    asked[0]?.(Buffer.from('earlier'))
    await slow
    expect(kept).toEqual(['later'])
  })

  test('retries a failed write', async () => {
    let isFull = true
    const { supervisor, kept } = live(
      () => ({ snapshot: () => Buffer.from('a') }),
      () => {
        if (isFull) throw new SkeinError('ERR_SKEIN_STORAGE', 'the disk is full')
      },
    )
    await waitFor(() => supervisor.isRunning)
    const both = await Promise.allSettled([supervisor.save(), supervisor.save()])
    expect(both.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
    isFull = false
    expect(await supervisor.save()).toBe(1)
    expect(kept).toEqual(['a'])
  })

  test('stops as soon as a write is fenced', async () => {
    const { supervisor, events } = live(
      (context) => ({ snapshot: () => Buffer.from('a'), handle: async () => void (await context.save()) }),
      () => {
        throw new SkeinError('ERR_SKEIN_FENCED', 'it is theirs')
      },
    )
    await waitFor(() => supervisor.isRunning)
    await expect(ask(supervisor, Uint8Array.of())).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
    expect(supervisor.isRunning).toBe(false)
    await supervisor.ended
    expect(events.at(-1)).toEqual({ type: 'unitStopped', unit: 'unit', reason: 'fenced' })
  })
})

test('a snapshot that is not bytes fails, and is never stored', async () => {
  const { supervisor, clock, events, kept } = live(() => ({
    snapshot: () => 'text' as unknown as Uint8Array,
  }))
  await waitFor(() => supervisor.isRunning)
  await expect(supervisor.save()).rejects.toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION' })
  clock.runFor(1000)
  await waitFor(() => events.some(({ type }) => type === 'unitFailed'))
  expect(kept).toEqual([])
})

describe('a unit that fails', () => {
  test('repeatedly backs off further, until a long healthy run', async () => {
    let starts = 0
    let fail: ((error: Error) => void) | undefined
    const { supervisor, clock, events } = live(() => {
      starts += 1
      return { work: new Promise((_resolve, reject) => (fail = reject)) }
    })
    /** The backoff after a failure at that age. */
    const pauseAfter = async (ageMs: number): Promise<number> => {
      await waitFor(() => supervisor.isRunning)
      const before = starts
      clock.runFor(ageMs)
      fail?.(new Error('broken'))
      await waitFor(() => events.filter(({ type }) => type === 'unitFailed').length === before)
      const failedMs = clock.nowMs()
      for (let steps = 0; starts === before && steps < 100; steps++) {
        await new Promise(setImmediate)
        clock.runFor(UNIT_LIMITS.retryMs)
        await new Promise(setImmediate)
      }
      return clock.nowMs() - failedMs
    }
    const { retryMs, retryMaxMs } = UNIT_LIMITS
    expect(await pauseAfter(0)).toBe(retryMs)
    expect(await pauseAfter(0)).toBe(2 * retryMs)
    expect(await pauseAfter(retryMaxMs + 1)).toBe(retryMs)
  })

  test('declines new and queued messages, and restarts from its last state', async () => {
    const fail: ((error: Error) => void)[] = []
    const finish: (() => void)[] = []
    const { supervisor, clock, kept } = live((_context, snapshot) => {
      let state = Number(Buffer.from(snapshot ?? [48]))
      return {
        handle: async () => {
          state += 1
          await new Promise<void>((resolve) => void finish.push(resolve))
          return Buffer.from(`${state}`)
        },
        snapshot: () => Buffer.from(`${state}`),
        work: new Promise((_resolve, reject) => void fail.push(reject)),
      }
    })
    for (const number of [0, 1]) {
      await waitFor(() => supervisor.isRunning && fail.length === number + 1)
      const first = ask(supervisor, Uint8Array.of())
      finish.pop()!()
      expect(`${await first}`).toBe(`${number + 1}`)
      await supervisor.save()
      const [late, waiting] = [ask(supervisor, Uint8Array.of()), ask(supervisor, Uint8Array.of())]
      const refused = expect(waiting).rejects.toBeInstanceOf(RequestDeclined)
      fail[number]!(new Error('broken'))
      await waitFor(() => !supervisor.isRunning)
      finish.pop()!()
      await Promise.all([late, refused])
      await expect(ask(supervisor, Uint8Array.of())).rejects.toBeInstanceOf(RequestDeclined)
      expect(finish).toEqual([])
      clock.runFor(UNIT_LIMITS.retryMs * 2 ** number)
    }
    expect(kept).toEqual(['1', '2'])
  })

  test('stops its snapshot timer, and the next instance has its own', async () => {
    const fail: ((error: Error) => void)[] = []
    let asked = 0
    const { supervisor, clock } = live(() => ({
      snapshot: () => {
        asked += 1
        return Buffer.from('a')
      },
      work: new Promise((_resolve, reject) => void fail.push(reject)),
    }))
    await waitFor(() => supervisor.isRunning)
    fail[0]!(new Error('broken'))
    await waitFor(() => !supervisor.isRunning)
    clock.runFor(UNIT_LIMITS.retryMs)
    await waitFor(() => supervisor.isRunning)
    for (let interval = 0; interval < 3; interval += 1) {
      clock.runFor(1000)
      // To take it, to write it, and to wait for the next one.
      for (let turn = 0; turn < 5; turn += 1) await new Promise(setImmediate)
    }
    expect(asked).toBe(3)
  })

  test('to start gives senders the reason', async () => {
    let isBroken = true
    let fail: ((error: Error) => void) | undefined
    const { supervisor, clock, owned } = live((_context, snapshot) => {
      if (isBroken && snapshot !== undefined) throw new Error('bad bytes')
      return { snapshot: () => Buffer.from('a'), work: new Promise((_resolve, reject) => (fail = reject)) }
    })
    await waitFor(() => supervisor.isRunning)
    expect(await supervisor.save()).toBe(1)
    fail?.(new Error('broken'))
    await waitFor(() => !supervisor.isRunning)
    clock.runFor(UNIT_LIMITS.retryMs)
    await waitFor(() => owned.length === 2)
    await expect(ask(supervisor, Uint8Array.of())).rejects.toThrow(
      'it could not be restored from its snapshot 1: bad bytes',
    )
    isBroken = false
    await waitFor(() => {
      clock.runFor(UNIT_LIMITS.retryMs)
      return supervisor.isRunning
    })
    expect(owned).toHaveLength(3)
  })
})
