/** Where units go after a failure. */
import { expect, test } from 'vitest'
import type { Member } from '../../../src/membership/model/model.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { AllocationCluster } from './allocation-cluster.js'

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

test.each([0, 2] as const)('the units of member %i move when its lease has ended', (lost) => {
  const { cluster, members } = crewOfThree()
  cluster.lose(members[lost])
  cluster.pass(1000)
  expect(Object.values(cluster.loads)).toEqual([6, 6])
})

test('a node in a crash loop gets no units until it is stable', () => {
  const { cluster, members } = crewOfThree()
  let [, , c] = members
  for (const load of [4, undefined, undefined]) {
    cluster.lose(c)
    cluster.pass(1000)
    c = cluster.add('c', [CARTS], { address: c.address })
    cluster.pass(1000)
    expect(cluster.loads['c']).toBe(load)
    expect(running(cluster)).toBe(SHARDS)
  }
  cluster.pass(UNIT_LIMITS.crashWindowMs)
  expect(cluster.loads).toEqual({ a: 4, b: 4, c: 4 })
})

test('a node in a crash loop gets units if it is the only candidate', () => {
  const cluster = new AllocationCluster()
  cluster.add('a', [])
  const offer: Offer = { group: 'orders', placement: 'home', shards: 0, standBy: undefined }
  let b = cluster.add('b', [offer])
  for (let crashes = 0; crashes < 4; crashes++) {
    expect(cluster.owners.get('orders')).toEqual(['b'])
    cluster.lose(b)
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
