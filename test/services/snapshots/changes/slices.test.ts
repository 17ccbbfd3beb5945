import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { systemClock } from '../../../../src/base/time/clock.js'
import { inSlices, visitAll } from '../../../../src/services/snapshots/changes/slices.js'

test('later slices do not see the async context of a caller', async () => {
  const [storage, seen] = [new AsyncLocalStorage<string>(), [] as unknown[]]
  const work = visitAll('ab', 1, () => seen.push(storage.getStore()))
  await storage.run('request', () => inSlices(work, systemClock))
  // On Node.js 20, an enabled storage slows down every promise in this worker's later files.
  storage.disable()
  expect(seen).toEqual(['request', undefined])
})

test('computations share one budget per turn, and background ones finish last without starving', async () => {
  let nowMs = 0
  const turns = ['']
  const nextTurn = (task: () => void) => void setImmediate(() => turns.push('') && task())
  const clock = { ...systemClock, nowMs: () => nowMs, loop: { nextTurn } }
  const work = (names: string) =>
    visitAll(names, 1, (name) => {
      if (name === '!') throw new Error('failed')
      nowMs += 1
      turns[turns.length - 1] += name
    })
  const results = await Promise.allSettled([
    inSlices(work('xxxxxx'), clock, 'background'),
    inSlices(work('yyy'), clock, 'background'),
    inSlices(work('aaa'), clock),
    inSlices(work('bb!'), clock),
  ])
  expect(turns.join(' ').trim()).toBe('xyab xa xb xa xx yy')
  expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'fulfilled', 'rejected'])
})
