import { beforeEach, describe, expect, test } from 'vitest'
import { Meter } from '../../../../src/lab/accuracy/protocols/meter.js'

let nowMs = 0
let meter: Meter

beforeEach(() => {
  nowMs = 0
  meter = new Meter(5, () => nowMs)
})

function everybodyMisses(subject: number, on = true, observers = [0, 1, 2, 3, 4]): void {
  for (const observer of observers) meter.misses(observer, subject, on)
}

describe('suspecting a live node', () => {
  test('counts once per view, and for the cluster once a majority agrees', () => {
    everybodyMisses(4, true, [0, 1])
    expect(meter.mistakes('cluster').atMs).toEqual([])
    nowMs = 10
    everybodyMisses(4, true, [2])
    expect(meter.mistakes('node').atMs).toEqual([0, 0, 10])
    expect(meter.mistakes('cluster').atMs).toEqual([10])
    nowMs = 25
    everybodyMisses(4, false)
    expect(meter.mistakes('node').totalMs).toBe(25 + 25 + 15)
    expect(meter.mistakes('cluster').totalMs).toBe(15)
  })

  test('counts once if reported repeatedly', () => {
    meter.suspects(0, 1, true)
    meter.suspects(0, 1, true)
    meter.misses(1, 1, true)
    expect(meter.mistakes('link').atMs).toHaveLength(1)
    expect(meter.mistakes('node').atMs).toHaveLength(0)
  })

  test('counts only within the measured period', () => {
    meter.suspects(0, 1, true)
    nowMs = 5
    meter.reset()
    nowMs = 8
    meter.finish()
    expect(meter.mistakes('link')).toEqual({ atMs: [], atHealthy: 0, totalMs: 3 })
  })

  test('is correct if it is impaired, and counts separately if the observer is', () => {
    meter.impair(0)
    meter.misses(0, 1, true)
    meter.misses(2, 1, true)
    meter.misses(1, 0, true)
    expect(meter.mistakes('node')).toMatchObject({ atMs: [0, 0], atHealthy: 1 })
  })
})

describe('a dead node', () => {
  test('is detected at the first and last permanent suspicion', () => {
    meter.markFailed(4)
    nowMs = 100
    everybodyMisses(4, true, [0])
    nowMs = 200
    everybodyMisses(4, true, [1, 2, 3])
    nowMs = 300
    everybodyMisses(4, false, [0])
    nowMs = 400
    everybodyMisses(4, true, [0])
    expect(meter.detectedAfterMs('node')).toEqual([200])
    expect(meter.detectedAfterMs('cluster')).toEqual([400])
    expect(meter.detectedAfterMs('link')).toEqual([Number.POSITIVE_INFINITY])
    expect(meter.mistakes('node').atMs).toEqual([])
  })

  test('is detected immediately if it was already suspected', () => {
    everybodyMisses(4)
    nowMs = 30
    meter.markFailed(4)
    nowMs = 50
    meter.finish()
    expect(meter.detectedAfterMs('cluster')).toEqual([0])
    expect(meter.mistakes('node')).toMatchObject({ atMs: [0, 0, 0, 0], totalMs: 120 })
  })

  test('has its own suspicions ignored', () => {
    meter.markFailed(4)
    meter.misses(4, 0, true)
    expect(meter.mistakes('node').atMs).toEqual([])
  })

  test('passes no suspicions on to its replacement', () => {
    meter.markFailed(4)
    everybodyMisses(4)
    meter.replace(4)
    nowMs = 10
    everybodyMisses(4, true, [0])
    expect(meter.detectedAfterMs('node')).toEqual([])
    expect(meter.mistakes('node').atMs).toEqual([10])
  })
})

test('only the receiver of a broken link is right to suspect', () => {
  meter.sever(0, 1)
  nowMs = 7
  meter.suspects(0, 1, true)
  meter.suspects(2, 1, true)
  meter.misses(0, 1, true)
  expect(meter.detectedAfterMs('link')).toEqual([7])
  expect(meter.detectedAfterMs('cluster')).toEqual([])
  expect(meter.mistakes('link').atMs).toEqual([7])
  expect(meter.mistakes('node').atMs).toEqual([7])
})

test('simultaneous updates count as one view change', () => {
  meter.markFailed(3)
  meter.markFailed(4)
  everybodyMisses(3, true, [0, 1, 2])
  everybodyMisses(4, true, [0, 1])
  nowMs = 1
  everybodyMisses(4, true, [2])
  expect(meter.viewChanges()).toBeCloseTo(4 / 3)
})

test('a false positive ends when its observer restarts', () => {
  nowMs = 100
  meter.suspects(0, 1, true)
  nowMs = 130
  meter.markFailed(0)
  meter.replace(0)
  nowMs = 1000
  meter.finish()
  expect(meter.mistakes('link').totalMs).toBe(30)
})
