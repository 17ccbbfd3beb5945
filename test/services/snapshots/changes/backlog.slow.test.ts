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

test('a holder gets no wrong bytes after a state has shrunk, a change has exceeded it, or a full snapshot', () => {
  const change = fc.option(fc.uint8Array({ maxLength: 12 }), { nil: undefined, freq: 15 })
  const series = fc.array(fc.record({ size: fc.nat(STATE_BYTES), change }), { maxLength: 30, size: 'max' })
  const property = fc.property(series, (saves) => {
    const backlog = new ChangeBacklog()
    for (const [version, save] of saves.entries()) {
      const update = backlog.add(version, { ...save, bytes: async () => new Uint8Array() })
      for (let base = version - 2; update.since(base) !== undefined; base -= 1) {
        const missed = saves.slice(base + 1, version + 1).map(({ change }) => change!)
        expect(update.since(base)).toEqual(Buffer.concat(missed))
      }
    }
  })
  fc.assert(property, { seed: 1 })
})
