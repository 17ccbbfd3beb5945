/** An update reaches the standby twice if it also travels with a grant. */
import { expect, test } from 'vitest'
import { CopyStore } from '../../../src/services/standby/protocol/copy-store.js'

test('a repeated update is confirmed and changes nothing, unless the copy has started again since', () => {
  const store = new CopyStore()
  const id = { history: 'h', term: 1 }
  const update = (number: number, isFirst: boolean) =>
    store.answer({ type: 'update', ...id, number, isFirst, changes: [['key', [number]]] })
  expect([update(1, true), update(2, false), update(3, false), update(2, false)]).not.toContain(false)
  expect([update(5, true), update(3, false), update(6, false), update(5, true)]).toEqual([
    true,
    false,
    true,
    true,
  ])
  expect(store.answer({ type: 'seal', history: 'h', term: 2, of: 1, offset: 0 })).toEqual([['key', [6]]])
})
