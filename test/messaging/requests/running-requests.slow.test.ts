/** The table of running requests, against a `Map`. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { InboundContext } from '../../../src/messaging/message-context.js'
import { RunningRequests } from '../../../src/messaging/requests/inbound-requests.js'

const IDS = [0, 1, 0xffff].flatMap((slot) => [0, 1, 0xffff].map((uses) => uses * 0x10000 + slot))

test('ids that share a slot stay apart', () => {
  const matchesMap = (steps: [number, boolean][]) => {
    const [table, model] = [new RunningRequests(), new Map<number, InboundContext>()]
    for (const [id, isAdded] of steps) {
      if (!isAdded) {
        table.delete(id)
        model.delete(id)
      } else if (!model.has(id)) {
        const context = { id } as unknown as InboundContext
        table.add(id, context)
        model.set(id, context)
      }
      for (const each of IDS) expect(table.get(each)).toBe(model.get(each))
    }
    expect(new Set(table.values())).toEqual(new Set(model.values()))
  }
  const steps = fc.array(fc.tuple(fc.constantFrom(...IDS), fc.boolean()), { maxLength: 40, size: 'max' })
  fc.assert(fc.property(steps, matchesMap), { seed: 1 })
})
