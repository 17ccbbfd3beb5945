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
