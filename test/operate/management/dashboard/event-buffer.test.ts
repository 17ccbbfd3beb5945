import { expect, it } from 'vitest'
import { DASHBOARD_LIMITS } from '../../../../src/operate/management/dashboard/limits.js'
import { EventBuffer } from '../../../../src/operate/management/dashboard/view/event-buffer.js'

const { eventsMax, eventNodesMax } = DASHBOARD_LIMITS

function keep(count: number, nodesEach: number) {
  const kept = new EventBuffer<{ readonly number: number; readonly nodes: ReadonlySet<number> }>()
  const nodes = new Set(Array.from({ length: nodesEach }, (_, i) => i))
  for (let number = 1; number <= count; number++) kept.add({ number, nodes })
  return kept.all.map(({ number }) => number)
}

it('keeps the newest events, up to a number of them', () => {
  expect(keep(eventsMax, 1)).toHaveLength(eventsMax)
  const many = keep(10 * eventsMax, 1)
  expect(many.at(-1)).toBe(10 * eventsMax)
  expect(many.length).toBeGreaterThanOrEqual(eventsMax)
  expect(many.length).toBeLessThanOrEqual(eventsMax * 1.1)
})

it('keeps fewer events if they name many nodes, but always the newest', () => {
  const each = eventNodesMax / 10
  expect(keep(10, each)).toHaveLength(10)
  expect(keep(100, each).length).toBeLessThanOrEqual(11)
  expect(keep(3, eventNodesMax * 2)).toEqual([3])
})
