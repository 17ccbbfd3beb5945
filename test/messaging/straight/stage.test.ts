/** The outbox copies a straight write from `Stage.range`, so a wrong range would corrupt a resent call. */
import { expect, it } from 'vitest'
import { CALL_AT, Stage } from '../../../src/transport/data/stage.js'

it('a range of the stage has its own offset, whichever range of that length came first', () => {
  const stage = new Stage()
  // A call with headers starts before `CALL_AT`.
  for (const length of [100, 512, 513])
    for (const from of [CALL_AT - 30, CALL_AT, CALL_AT - 40, CALL_AT]) {
      const range = stage.range(from, from + length)
      expect([range.byteOffset, range.length]).toEqual([from, length])
    }
})
