import { describe, expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { detoured, sameZone } from '../../../src/lab/accuracy/trace/delay.js'
import {
  burstLoss,
  heavyBurstLoss,
  independentLoss,
  type LossModel,
} from '../../../src/lab/accuracy/trace/loss.js'
import {
  allOf,
  PROCESSOR_QUOTA,
  STARVATION,
  type StallModel,
} from '../../../src/lab/accuracy/trace/stalls.js'
import { type LinkPlan, synthesise } from '../../../src/lab/accuracy/trace/synthesise.js'

const LOST = Number.POSITIVE_INFINITY
const PLAN: LinkPlan = {
  beats: 10,
  intervalMs: 100,
  delay: () => () => 10,
  loss: independentLoss(0),
  carrier: 'datagrams',
  afterStall: 'skip',
}

function arrivals(changes: Partial<LinkPlan>): number[] {
  return [...synthesise({ ...PLAN, ...changes }, createRandom(1)).arrivedMs].map(Math.round)
}

/** Loses every packet sent in these intervals. */
function lostIn(...turns: readonly number[]): LossModel {
  return (count) => Float32Array.from({ length: count }, (_, turn) => (turns.includes(turn) ? 1 : 0))
}

const stalled =
  (from: number, until: number): StallModel =>
  () =>
    Float64Array.of(from, until)

describe('a stalled sender', () => {
  test('sends one late heartbeat and shifts its schedule, like skein', () => {
    const late = arrivals({ subjectStalls: stalled(150, 450) })
    expect(late.slice(0, 6)).toEqual([10, 110, 460, 560, 660, 760])
    // Shorter than an interval: the next heartbeat is on time again.
    expect(arrivals({ subjectStalls: stalled(150, 250) }).slice(0, 5)).toEqual([10, 110, 260, 310, 410])
  })

  test('sends all that was due at once when it catches up', () => {
    const late = arrivals({ subjectStalls: stalled(150, 450), afterStall: 'catchUp' })
    expect(late.slice(0, 6)).toEqual([10, 110, 460, 460, 460, 510])
  })
})

describe('packet loss', () => {
  test('drops datagrams', () => {
    expect(arrivals({ loss: lostIn(2, 3) }).slice(0, 5)).toEqual([10, 110, LOST, LOST, 410])
  })

  test('blocks a stream until a retransmission succeeds, with exponential backoff', () => {
    const late = arrivals({ carrier: 'stream', loss: lostIn(1, 3) })
    // Attempts at 100 and 320 are lost; the one at 760 succeeds. The second gap is repaired a round trip
    // later.
    expect(late).toEqual([10, 770, 770, 790, 790, 790, 790, 790, 810, 910])
  })

  test('has the burst length and rate of its model', () => {
    const loss = burstLoss(0.001, 0.1)(2_000_000, createRandom(1))
    const lost = loss.reduce((sum, probability) => sum + probability, 0)
    const bursts = loss.reduce(
      (sum, probability, turn) => sum + (probability === 1 && loss[turn - 1] !== 1 ? 1 : 0),
      0,
    )
    expect(lost / loss.length / (0.001 / 0.101)).toBeCloseTo(1, 1)
    expect(lost / bursts / 10).toBeCloseTo(1, 1)
  })

  test('has heavy-tailed bursts of one to a thousand heartbeats', () => {
    const loss = heavyBurstLoss(0)(5_000_000, createRandom(1))
    const lengths: number[] = []
    loss.forEach((probability, turn) => {
      if (probability === 0) return
      if (loss[turn - 1] === 1) lengths[lengths.length - 1]! += 1
      else lengths.push(1)
    })
    lengths.sort((a, b) => a - b)
    expect(lengths[Math.floor(0.3 * lengths.length)]).toBe(1)
    expect(lengths.at(-1)).toBeLessThanOrEqual(1093)
    expect(lengths.at(-1)).toBeGreaterThan(700)
    const lost = lengths.reduce((sum, length) => sum + length, 0)
    expect(lost / loss.length).toBeGreaterThan(0.003)
    expect(lost / loss.length).toBeLessThan(0.0045)
  })
})

test('ordered datagrams wait for those before them', () => {
  const delay = () => (sentMs: number) => (sentMs === 200 ? 250 : 10)
  expect(arrivals({ delay }).slice(1, 6)).toEqual([110, 450, 310, 410, 510])
  expect(arrivals({ delay, carrier: 'ordered' }).slice(1, 6)).toEqual([110, 450, 450, 450, 510])
})

test('route changes alternate between two delays', () => {
  const delay = detoured(() => () => 10, { everyMs: 300, factor: 2, addMs: 5 })
  expect(arrivals({ delay }).slice(0, 7)).toEqual([10, 110, 210, 325, 425, 525, 610])
})

test('combined stalls are sorted and disjoint', () => {
  const stalls = allOf(STARVATION, PROCESSOR_QUOTA)(3_600_000, createRandom(1))
  expect(stalls.length).toBeGreaterThan(1000)
  expect(stalls.every((ms, index) => index === 0 || ms > stalls[index - 1]!)).toBe(true)
})

test('one seed gives one trace', () => {
  const plan: LinkPlan = {
    ...PLAN,
    beats: 5000,
    delay: sameZone,
    loss: heavyBurstLoss(0.01),
    subjectStalls: STARVATION,
  }
  expect(synthesise(plan, createRandom(3))).toEqual(synthesise(plan, createRandom(3)))
  expect(synthesise(plan, createRandom(3))).not.toEqual(synthesise(plan, createRandom(4)))
})
