/** Failover times under removal margins, with and without evidence that the process has ended. */
import { describe, expect, test } from 'vitest'
import type { Member } from '../../../src/core/model/model.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { WORK_LIMITS } from '../../../src/services/units/limits.js'
import { Crew } from './allocation-cluster.js'

const MARGIN_MS = 20_000
const SHARDS = 12
const CARTS: Offer = { group: 'carts', placement: 'spread', shards: SHARDS, standBy: undefined }

function crewOfThree(): { crew: Crew; members: [Member, Member, Member] } {
  const crew = new Crew()
  const members: [Member, Member, Member] = [
    crew.add('a', [CARTS]),
    crew.add('b', [CARTS]),
    crew.add('c', [CARTS]),
  ]
  crew.pass(2000)
  expect(crew.loads).toEqual({ a: 4, b: 4, c: 4 })
  return { crew, members }
}

const running = (crew: Crew): number => Object.values(crew.loads).reduce((sum, load) => sum + load, 0)

describe('a unit of a downed member', () => {
  test('moves after the removal margin plus the detection skew', () => {
    const { crew, members } = crewOfThree()
    crew.lose(members[2], MARGIN_MS)
    crew.pass(MARGIN_MS + WORK_LIMITS.laterMs - 200)
    expect(crew.loads).toEqual({ a: 4, b: 4 })
    crew.pass(400)
    expect(crew.loads).toEqual({ a: 6, b: 6 })
  })

  test('waits equally long if the lost member was the coordinator', () => {
    const { crew, members } = crewOfThree()
    crew.lose(members[0], MARGIN_MS)
    crew.pass(MARGIN_MS + WORK_LIMITS.laterMs - 200)
    expect(crew.loads).toEqual({ b: 4, c: 4 })
    crew.pass(400)
    expect(crew.loads).toEqual({ b: 6, c: 6 })
  })

  test('moves at once if any member has seen its address refuse connections for long enough', () => {
    for (const finder of [0, 1] as const) {
      const { crew, members } = crewOfThree()
      const [, , lost] = members
      const { address } = lost
      crew.change(lost, { reachability: 'unreachable' })
      crew.tell(members[finder], [{ type: 'dialFailed', address, isRefused: true }])
      crew.pass(3000)
      crew.lose(lost, MARGIN_MS)
      crew.pass(WORK_LIMITS.refusedMs - 3200)
      expect(running(crew)).toBe(8)
      crew.pass(400)
      expect(crew.loads).toEqual({ a: 6, b: 6 })
    }
  })

  test('waits if the address is silent again, or refused while the member was reachable', () => {
    for (const isMissed of [true, false]) {
      const { crew, members } = crewOfThree()
      const [a, , lost] = members
      const { address } = lost
      if (isMissed) crew.change(lost, { reachability: 'unreachable' })
      crew.tell(a, [{ type: 'dialFailed', address, isRefused: true }])
      if (isMissed) crew.tell(a, [{ type: 'dialFailed', address, isRefused: false }])
      else crew.change(lost, { reachability: 'unreachable' })
      crew.pass(WORK_LIMITS.refusedMs)
      crew.lose(lost, MARGIN_MS)
      crew.pass(MARGIN_MS)
      expect(running(crew)).toBe(8)
    }
  })

  test('waits if the member became reachable again after the refusal', () => {
    const { crew, members } = crewOfThree()
    const [a, , lost] = members
    crew.change(lost, { reachability: 'unreachable' })
    crew.tell(a, [{ type: 'dialFailed', address: lost.address, isRefused: true }])
    crew.change(lost, { reachability: 'reachable' })
    crew.change(lost, { reachability: 'unreachable' })
    crew.pass(WORK_LIMITS.refusedMs)
    crew.lose(lost, MARGIN_MS)
    crew.pass(MARGIN_MS)
    expect(running(crew)).toBe(8)
  })

  test('restarts at once when its node returns on the same host, but not on another', () => {
    for (const host of ['c', 'elsewhere']) {
      const { crew, members } = crewOfThree()
      crew.lose(members[2], MARGIN_MS)
      crew.pass(1000)
      crew.add('c', [CARTS], { address: { host, port: 7001 } })
      crew.pass(200)
      expect(crew.loads['c'] ?? 0).toBe(host === 'c' ? 4 : 0)
      expect(running(crew)).toBe(host === 'c' ? SHARDS : 8)
    }
  })
})

test('a node in a crash loop gets no units until it is stable', () => {
  const { crew, members } = crewOfThree()
  let [, , c] = members
  for (const load of [4, undefined, undefined]) {
    crew.lose(c, MARGIN_MS)
    crew.pass(1000)
    c = crew.add('c', [CARTS], { address: c.address })
    crew.pass(1000)
    expect(crew.loads['c']).toBe(load)
    expect(running(crew)).toBe(SHARDS)
  }
  crew.pass(MARGIN_MS + WORK_LIMITS.laterMs)
  expect(crew.loads).toEqual({ a: 4, b: 4, c: 4 })
})

test('a node in a crash loop gets units if it is the only candidate', () => {
  const crew = new Crew()
  crew.add('a', [])
  const offer: Offer = { group: 'orders', placement: 'home', shards: 0, standBy: undefined }
  let b = crew.add('b', [offer])
  for (let crashes = 0; crashes < 4; crashes++) {
    expect(crew.owners.get('orders')).toEqual(['b'])
    crew.lose(b, MARGIN_MS)
    b = crew.add('b', [offer])
    crew.pass(500)
  }
  expect(crew.owners.get('orders')).toEqual(['b'])
})

test('a stand-by waits as long the second time', () => {
  const crew = new Crew()
  const offer: Offer = { group: 'orders', placement: 'home', shards: 0, standBy: undefined }
  crew.add('a', [{ ...offer, standBy: { afterMs: 3000, handsBack: true } }])
  for (let times = 0; times < 3; times++) {
    const b = crew.add('b', [offer])
    crew.pass(5000)
    expect(crew.owners.get('orders')).toEqual(['b'])
    crew.leave(b)
    crew.pass(2500)
    expect(crew.owners.get('orders')).toEqual([])
    if (times === 1) crew.pass(1000)
    if (times === 1) expect(crew.owners.get('orders')).toEqual(['a'])
  }
})
