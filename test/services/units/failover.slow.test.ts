/** Failover times under removal margins, with and without evidence that the process has ended. */
import { describe, expect, test } from 'vitest'
import type { Member } from '../../../src/core/model/model.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { AllocationCluster } from './allocation-cluster.js'

const MARGIN_MS = 20_000
const SHARDS = 12
const CARTS: Offer = { group: 'carts', placement: 'spread', shards: SHARDS, standBy: undefined }

function crewOfThree(): { cluster: AllocationCluster; members: [Member, Member, Member] } {
  const cluster = new AllocationCluster()
  const members: [Member, Member, Member] = [
    cluster.add('a', [CARTS]),
    cluster.add('b', [CARTS]),
    cluster.add('c', [CARTS]),
  ]
  cluster.pass(2000)
  expect(cluster.loads).toEqual({ a: 4, b: 4, c: 4 })
  return { cluster, members }
}

const running = (cluster: AllocationCluster): number =>
  Object.values(cluster.loads).reduce((sum, load) => sum + load, 0)

describe('a unit of a downed member', () => {
  test('moves after the removal margin plus the detection skew', () => {
    const { cluster, members } = crewOfThree()
    cluster.lose(members[2], MARGIN_MS)
    cluster.pass(MARGIN_MS + UNIT_LIMITS.detectionSkewMs - 200)
    expect(cluster.loads).toEqual({ a: 4, b: 4 })
    cluster.pass(400)
    expect(cluster.loads).toEqual({ a: 6, b: 6 })
  })

  test('waits equally long if the lost member was the coordinator', () => {
    const { cluster, members } = crewOfThree()
    cluster.lose(members[0], MARGIN_MS)
    cluster.pass(MARGIN_MS + UNIT_LIMITS.detectionSkewMs - 200)
    expect(cluster.loads).toEqual({ b: 4, c: 4 })
    cluster.pass(400)
    expect(cluster.loads).toEqual({ b: 6, c: 6 })
  })

  test('moves at once if any member has seen its address refuse connections for long enough', () => {
    for (const finder of [0, 1] as const) {
      const { cluster, members } = crewOfThree()
      const [, , lost] = members
      const { address } = lost
      cluster.change(lost, { reachability: 'unreachable' })
      cluster.submit(members[finder], [{ type: 'dialFailed', address, isRefused: true }])
      cluster.pass(3000)
      cluster.lose(lost, MARGIN_MS)
      cluster.pass(UNIT_LIMITS.refusedMs - 3200)
      expect(running(cluster)).toBe(8)
      cluster.pass(400)
      expect(cluster.loads).toEqual({ a: 6, b: 6 })
    }
  })

  test('waits if the address is silent again, or refused while the member was reachable', () => {
    for (const isMissed of [true, false]) {
      const { cluster, members } = crewOfThree()
      const [a, , lost] = members
      const { address } = lost
      if (isMissed) cluster.change(lost, { reachability: 'unreachable' })
      cluster.submit(a, [{ type: 'dialFailed', address, isRefused: true }])
      if (isMissed) cluster.submit(a, [{ type: 'dialFailed', address, isRefused: false }])
      else cluster.change(lost, { reachability: 'unreachable' })
      cluster.pass(UNIT_LIMITS.refusedMs)
      cluster.lose(lost, MARGIN_MS)
      cluster.pass(MARGIN_MS)
      expect(running(cluster)).toBe(8)
    }
  })

  test('waits if the member became reachable again after the refusal', () => {
    const { cluster, members } = crewOfThree()
    const [a, , lost] = members
    cluster.change(lost, { reachability: 'unreachable' })
    cluster.submit(a, [{ type: 'dialFailed', address: lost.address, isRefused: true }])
    cluster.change(lost, { reachability: 'reachable' })
    cluster.change(lost, { reachability: 'unreachable' })
    cluster.pass(UNIT_LIMITS.refusedMs)
    cluster.lose(lost, MARGIN_MS)
    cluster.pass(MARGIN_MS)
    expect(running(cluster)).toBe(8)
  })

  test('restarts at once when its node returns on the same host, but not on another', () => {
    for (const host of ['c', 'elsewhere']) {
      const { cluster, members } = crewOfThree()
      cluster.lose(members[2], MARGIN_MS)
      cluster.pass(1000)
      cluster.add('c', [CARTS], { address: { host, port: 7001 } })
      cluster.pass(200)
      expect(cluster.loads['c'] ?? 0).toBe(host === 'c' ? 4 : 0)
      expect(running(cluster)).toBe(host === 'c' ? SHARDS : 8)
    }
  })
})

test('a node in a crash loop gets no units until it is stable', () => {
  const { cluster, members } = crewOfThree()
  let [, , c] = members
  for (const load of [4, undefined, undefined]) {
    cluster.lose(c, MARGIN_MS)
    cluster.pass(1000)
    c = cluster.add('c', [CARTS], { address: c.address })
    cluster.pass(1000)
    expect(cluster.loads['c']).toBe(load)
    expect(running(cluster)).toBe(SHARDS)
  }
  cluster.pass(MARGIN_MS + UNIT_LIMITS.detectionSkewMs)
  expect(cluster.loads).toEqual({ a: 4, b: 4, c: 4 })
})

test('a node in a crash loop gets units if it is the only candidate', () => {
  const cluster = new AllocationCluster()
  cluster.add('a', [])
  const offer: Offer = { group: 'orders', placement: 'home', shards: 0, standBy: undefined }
  let b = cluster.add('b', [offer])
  for (let crashes = 0; crashes < 4; crashes++) {
    expect(cluster.owners.get('orders')).toEqual(['b'])
    cluster.lose(b, MARGIN_MS)
    b = cluster.add('b', [offer])
    cluster.pass(500)
  }
  expect(cluster.owners.get('orders')).toEqual(['b'])
})

test('a backup owner waits as long the second time', () => {
  const cluster = new AllocationCluster()
  const offer: Offer = { group: 'orders', placement: 'home', shards: 0, standBy: undefined }
  cluster.add('a', [{ ...offer, standBy: { afterMs: 3000, handsBack: true } }])
  for (let times = 0; times < 3; times++) {
    const b = cluster.add('b', [offer])
    cluster.pass(5000)
    expect(cluster.owners.get('orders')).toEqual(['b'])
    cluster.leave(b)
    cluster.pass(2500)
    expect(cluster.owners.get('orders')).toEqual([])
    if (times === 1) cluster.pass(1000)
    if (times === 1) expect(cluster.owners.get('orders')).toEqual(['a'])
  }
})
