/** The pool of memory behind outboxes. */

import { expect, it } from 'vitest'
import { SegmentPool } from '../../../src/transport/data/segments.js'

it('a segment can be reused indefinitely', () => {
  const pool = new SegmentPool()
  const segment = pool.take(0, 100_000)
  for (let round = 0; round < 100; round += 1) {
    pool.give(segment)
    expect(pool.take(0, 100_000) === segment).toBe(true)
  }
})

it('a trim keeps only the segments that were needed since the previous one', () => {
  const pool = new SegmentPool()
  const use = (length: number) => {
    for (const segment of Array.from({ length }, () => pool.take(0, 1000))) pool.give(segment)
    pool.trim()
    return pool.freeBytes / 1024
  }
  expect([10, 3, 3, 0].map(use)).toEqual([10, 3, 3, 0])
})
