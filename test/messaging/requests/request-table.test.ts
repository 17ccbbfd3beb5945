/** Correlation ids match responses to requests. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { MessagingEndpoint } from '../../../src/messaging/endpoint.js'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { PendingRequest, RequestTable } from '../../../src/messaging/requests/request-table.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { OPTIONS } from '../endpoint-world.js'

function request(deadlineMs = 0): PendingRequest {
  const ignore = () => {}
  return Object.assign(new PendingRequest('t', undefined, ignore, ignore, undefined, undefined), {
    deadlineMs,
  })
}

describe('a table of requests', () => {
  it('returns each request once, by correlation id', () => {
    const table = new RequestTable()
    const requests = [request(), request(), request()]
    const correlations = requests.map((one) => table.add(one)!)
    expect(table.size).toBe(3)
    expect(table.take(correlations[1]!)).toBe(requests[1])
    expect(table.take(correlations[1]!)).toBeUndefined()
    expect(table.take(correlations[0]!)).toBe(requests[0])
    expect(table.take(correlations[2]!)).toBe(requests[2])
    expect(table.size).toBe(0)
  })

  it('does not match a late response to the next request in its slot', () => {
    const table = new RequestTable()
    const first = table.add(request())!
    table.take(first)
    const next = request()
    const second = table.add(next)!
    expect(second).not.toBe(first)
    expect(table.take(first)).toBeUndefined()
    expect(table.take(second)).toBe(next)
  })

  it('reuses an id only after all generations of its slot', () => {
    const table = new RequestTable()
    const seen = new Set<number>()
    for (let use = 0; use < 65_536; use += 1) {
      const correlation = table.add(request())!
      seen.add(correlation)
      table.take(correlation)
    }
    expect(seen.size).toBe(65_536)
    expect(seen.has(table.add(request())!)).toBe(true)
  })

  it('uses unsigned 32-bit ids', () => {
    const table = new RequestTable(65_535)
    const correlation = table.add(request())!
    expect(correlation).toBe(0xffff_0000)
    expect(table.take(correlation)).toBeDefined()
    expect(table.take(table.add(request())!)).toBeDefined()
  })

  it('holds requests up to its limit', () => {
    const table = new RequestTable()
    let last = 0
    for (let index = 0; index < MESSAGING_LIMITS.requestsInFlightMax; index += 1) {
      last = table.add(request()) ?? expect.fail(`request ${index} was refused`)
    }
    expect(table.add(request())).toBeUndefined()
    table.take(last)
    expect(table.add(request())).toBeDefined()
    expect(table.add(request())).toBeUndefined()
  })

  it('removes expired requests and returns the next deadline', () => {
    const table = new RequestTable()
    for (const deadlineMs of [30, 10, 20, 40]) table.add(request(deadlineMs))
    const due: number[] = []
    expect(table.takeDue(20, (_, { deadlineMs }) => due.push(deadlineMs))).toBe(30)
    expect(due.sort()).toEqual([10, 20])
    expect(table.size).toBe(2)
    table.takeAll(({ deadlineMs }) => due.push(deadlineMs))
    expect(due.sort()).toEqual([10, 20, 30, 40])
    expect(table.takeDue(100, () => {})).toBe(Number.POSITIVE_INFINITY)
  })

  it('matches a model under any sequence of operations', () => {
    const acts = fc.array(fc.record({ isAdd: fc.boolean(), which: fc.nat() }), { maxLength: 300 })
    fc.assert(
      fc.property(acts, fc.nat(65_535), (history, origin) => {
        const table = new RequestTable(origin)
        const waiting = new Map<number, PendingRequest>()
        const done: number[] = []
        for (const { isAdd, which } of history) {
          if (isAdd || waiting.size === 0) {
            const one = request()
            const correlation = table.add(one)!
            expect(waiting.has(correlation) || done.includes(correlation)).toBe(false)
            waiting.set(correlation, one)
          } else {
            const [correlation, one] = [...waiting][which % waiting.size]!
            expect(table.take(correlation)).toBe(one)
            waiting.delete(correlation)
            done.push(correlation)
          }
          if (done.length > 0) expect(table.take(done[which % done.length]!)).toBeUndefined()
          expect(table.size).toBe(waiting.size)
        }
      }),
    )
  })
})

describe('tables of one endpoint', () => {
  it('start at distant generations, so that old responses do not match', () => {
    const world = new LaneWorld()
    const node = world.addNode(0)
    const endpoint = new MessagingEndpoint(OPTIONS, node.ports, node, () => {})
    const origins = Array.from({ length: 100 }, () => endpoint.takeRequestOrigin() & 0xffff)
    for (const [index, origin] of origins.entries()) {
      // The number of reuses of a slot before its ids collide with those of the later table.
      for (const later of origins.slice(index + 1)) expect((later - origin) & 0xffff).toBeGreaterThan(250)
    }
  })
})
