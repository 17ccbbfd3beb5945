import { expect, it } from 'vitest'
import { ShortLivedMap } from '../../../src/base/platform/short-lived-map.js'

it('keeps the entries and the order of a Map, also while a loop deletes some', () => {
  const [map, model] = [new ShortLivedMap<number, number>(), new Map<number, number>()]
  for (let round = 0; round < 200; round++) {
    for (const one of [map, model]) {
      for (let n = 0; n < 50; n++) one.set((31 * round + n * n) % 97, round)
      for (const [key] of one) if ((key + round) % 3 === 0) one.delete(key)
    }
    expect([map.size, ...map]).toEqual([model.size, ...model])
  }
})
