import { describe, expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { detectionFigures, meanInterval, mistakesInterval } from '../../../src/lab/accuracy/figures.js'
import { prepareTrace } from '../../../src/lab/accuracy/replay/prepared-trace.js'
import { sweep } from '../../../src/lab/accuracy/replay/sweep.js'
import type { LinkTrace } from '../../../src/lab/accuracy/trace/trace.js'
import { detectorNamed } from '../../../src/lab/detectors/catalogue.js'

const BLOCKS = 256

/** `events` of `size` false positives in each of `length` blocks, far from each other. */
function blocksWith(events: number, size = 1, length = 1): number[] {
  const step = Math.floor(BLOCKS / events)
  return Array.from({ length: BLOCKS }, (_, block) =>
    block < events * step && block % step < length ? size : 0,
  )
}

test('bounds a count of zero by the rule of three', () => {
  expect(mistakesInterval([0, 0, 0])).toEqual({ lower: 0, upper: 3 })
  expect(mistakesInterval([0, 0, 0], 20).upper).toBe(60)
})

test('gives Poisson bounds for independent events', () => {
  // For ten events, the exact lower bound is 5.43 and Jeffreys' upper bound is 16.34.
  const { lower, upper } = mistakesInterval(blocksWith(10))
  expect(lower).toBeCloseTo(5.43, 1)
  expect(upper).toBeCloseTo(16.34, 0)
})

test('treats false positives with a common cause as one event, even across blocks', () => {
  const { upper } = mistakesInterval(blocksWith(5))
  expect(mistakesInterval(blocksWith(5, 20)).upper / upper).toBeCloseTo(20, 0)
  expect(mistakesInterval(blocksWith(5, 5, 4)).upper / upper).toBeGreaterThan(18.5)
})

test('has 93 to 97% coverage for episodes that span several blocks', () => {
  const random = createRandom(1)
  const [recordings, begins, length] = [2000, 0.06, 3]
  let held = 0
  for (let recording = 0; recording < recordings; recording += 1) {
    const blocks = new Array<number>(BLOCKS).fill(0)
    for (let first = 1 - length; first < BLOCKS; first += 1)
      if (random() < begins)
        for (let block = Math.max(0, first); block < Math.min(BLOCKS, first + length); block += 1)
          blocks[block]! += 1 + Math.floor(9 * random())
    if (mistakesInterval(blocks).upper >= begins * length * BLOCKS * 5) held += 1
  }
  expect(held / recordings).toBeGreaterThan(0.93)
  expect(held / recordings).toBeLessThan(0.97)
})

describe('links of a recording', () => {
  function linkOf(observer: string, lost: readonly number[], clockMs = 0): LinkTrace {
    const sentMs = Float64Array.from({ length: 3000 }, (_, beat) => clockMs + 1000 * beat)
    const arrivedMs = sentMs.map((ms, beat) => (lost.includes(beat) ? Number.POSITIVE_INFINITY : ms + 1))
    const info = { observer, subject: 'b', intervalMs: 1000, oneClock: true }
    return { ...info, firstSequence: 0, sentMs, arrivedMs, pausesMs: new Float64Array() }
  }
  const upperOf = (links: readonly LinkTrace[], watching?: 'inTurn'): number => {
    const prepared = prepareTrace(links, () => undefined, watching)
    return [...sweep({ scenario: 'trace' }, prepared, detectorNamed('fixed')!, [1500])][0]!.mistakesUpper95
  }
  const twenty = (make: (i: number) => LinkTrace) => Array.from({ length: 20 }, (_, i) => make(i))

  test.each([[[]], [[1000]], [[1000, 2000]]])(
    'that all lose heartbeats %j give the same bound as one link',
    (lost) => {
      expect(upperOf(twenty(() => linkOf('a', lost))) / upperOf([linkOf('a', lost)])).toBeCloseTo(1, 2)
    },
  )

  test('are correlated even if their observers have different clocks', () => {
    const links = twenty((i) => linkOf(`a${i}`, [1000], i * 1e9))
    expect(upperOf(links) / upperOf([linkOf('a', [1000])])).toBeCloseTo(1, 2)
  })

  test('narrow the bound if they are independent replicates', () => {
    const links = twenty(() => linkOf('a', [1000]))
    expect(upperOf(links, 'inTurn')).toBeLessThan(upperOf([linkOf('a', [1000])]) / 2)
  })
})

test("a mean has Student's interval, from three values on", () => {
  expect(meanInterval([1, 2])).toBeUndefined()
  // 2.132 for four degrees of freedom.
  expect(meanInterval([8, 9, 10, 11, 12])!.upper).toBeCloseTo(10 + 2.132 * Math.sqrt(0.5), 2)
})

test('widens the interval for faults that are correlated within runs', () => {
  const runs = [100, 200, 300].map((ms) => new Array<number>(50).fill(ms))
  expect(detectionFigures(runs).tdMeanUpperMs).toBeGreaterThan(360)
  expect(detectionFigures([runs.flat()]).tdMeanUpperMs).toBeLessThan(215)
})
