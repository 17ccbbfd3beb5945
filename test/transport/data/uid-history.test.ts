/** The compact set of ended incarnations, compared with a plain Set. */
import { expect, it } from 'vitest'
import { NO_UID } from '../../../src/base/address.js'
import { mix } from '../../../src/base/hash.js'
import { UidHistory } from '../../../src/transport/data/uid-history.js'

it.each([1, 64, 100])('holds exactly the latest %i distinct uids', (capacity) => {
  const uids = Array.from({ length: 160 }, (_, i) => (i % 16).toString(16) + String(i + 1).padStart(15, '0'))
  const history = new UidHistory(capacity)
  const model = new Set<string>()
  for (let step = 0; step < 600; step++) {
    const added = uids[(mix(step) >>> 0) % uids.length]!
    history.add(added)
    model.add(added)
    if (model.size > capacity) model.delete(model.values().next().value!)
    expect(uids.filter((uid) => history.has(uid) !== model.has(uid))).toEqual([])
  }
})

it.each(['', 'node-1', NO_UID])('ignores the malformed uid "%s"', (malformed) => {
  const history = new UidHistory(1)
  history.add('6100000000000000')
  history.add(malformed)
  expect([history.has('6100000000000000'), history.has(malformed)]).toEqual([true, false])
})
