import fc from 'fast-check'
import { expect, test } from 'vitest'
import { ChangeBacklog } from '../../../../src/services/snapshots/changes/backlog.js'

const STATE_BYTES = 40

test('a holder gets exactly the changes that it has missed, while they are smaller than the state', () => {
  const series = fc.array(fc.uint8Array({ maxLength: 12 }), { maxLength: 30, size: 'max' })
  const property = fc.property(series, (changes) => {
    const backlog = new ChangeBacklog()
    const add = (version: number, change?: Uint8Array) =>
      backlog.add(version, { size: STATE_BYTES, change, bytes: async () => new Uint8Array() })
    const updates = [add(0), ...changes.map((change, i) => add(i + 1, change))]
    for (const [version, update] of updates.entries())
      for (let base = 0; base < version - 1; base += 1) {
        const isKept = Buffer.concat(changes.slice(base)).length <= STATE_BYTES
        expect(update.since(base)).toEqual(isKept ? Buffer.concat(changes.slice(base, version)) : undefined)
      }
  })
  fc.assert(property, { seed: 1 })
})
