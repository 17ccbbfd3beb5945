import { expect, it } from 'vitest'
import { sentOnObserversClock } from '../../../src/lab/accuracy/replay/beats.js'
import type { LinkTrace } from '../../../src/lab/accuracy/trace/trace.js'

it('finds the offset although the second half of the trace is lost', () => {
  const sentMs: Float64Array = Float64Array.from({ length: 12 }, (_, i) => 100 * i)
  const delaysMs = [50, 0, 0, 0, 30]
  const arrivedMs: Float64Array = sentMs.map((ms, i) => ms + 7 + (delaysMs[i] ?? Number.POSITIVE_INFINITY))
  expect(sentOnObserversClock({ oneClock: false, sentMs, arrivedMs } as LinkTrace)).toEqual(
    sentMs.map((ms) => ms + 7),
  )
})
