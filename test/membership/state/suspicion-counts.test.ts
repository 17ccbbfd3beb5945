import fc from 'fast-check'
import { expect, it } from 'vitest'
import { range, Scene } from '../scene.js'

const change = fc.record({
  observer: fc.integer({ min: 2, max: 5 }),
  subjects: fc.subarray(range(6, 9)),
  kind: fc.constantFrom('unreachable', 'unreachable', 'stalled', 'removal'),
})

it('matches a recount of the rows after any sequence of changes', () => {
  fc.assert(
    fc.property(fc.array(change), (changes) => {
      const s = new Scene(9)
      for (const { observer, subjects, kind } of changes) {
        if (kind === 'removal') s.remove(observer)
        else s.suspects(observer, subjects, kind)
      }
      const rows = [...s.state.rows.values()].flatMap(({ rows }) => rows)
      const silent = rows.filter(({ status }) => status === 'unreachable').map(({ subject }) => subject)
      const counts = new Map(silent.map((uid) => [uid, silent.filter((one) => one === uid).length]))
      expect([s.state.rowCount, s.state.suspicionCounts.bySuspect]).toEqual([rows.length, counts])
    }),
  )
})
