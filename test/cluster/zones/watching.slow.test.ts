import { describe, expect, it } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import type { MemberEntry } from '../../../src/membership/model/model.js'
import { Overlay } from '../../../src/membership/overlay/overlay.js'
import { ZoneObservers } from '../../../src/membership/overlay/zone-observers.js'
import { keepMajority, manual } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'
import { inZone, record, setDistance, ZONES } from './support.js'

const inZones = (i: number) => ({ zone: ZONES[i % 3], downing: manual() })

function observersAmong(sizes: readonly number[]) {
  const zones = sizes.flatMap((size, zone) => Array.from({ length: size }, () => `z${zone}`))
  const members = zones.map((zone, i) => ({ uid: makeUid(1e12 + i, i), site: { zone } }) as MemberEntry)
  const overlay = new Overlay(10)
  overlay.update(members.map(({ uid }) => uid))
  return { members, overlay, zones: new ZoneObservers(members, overlay.topology) }
}

describe('observers', () => {
  it.each([[[4, 4, 4]], [[2, 2, 300]], [[90, 3]], [Array(40).fill(5)]])(
    'are in the own zone and in another, for every member of zones of %j',
    (sizes) => {
      const { members, overlay, zones } = observersAmong(sizes)
      const zoneOf = new Map(members.map(({ uid, site }) => [uid, site?.zone]))
      const seenFromAbroad = members.filter(({ uid }) => {
        expect(zones.sameZoneObserversOf(uid).map((mate) => zoneOf.get(mate))).toContain(zoneOf.get(uid))
        for (const observer of zones.observersOf(uid)) expect(zones.subjectsOf(observer)).toContain(uid)
        expect(zones.subjectsOf(uid).length).toBeLessThanOrEqual(35)
        const all = [...overlay.observersOf(uid), ...zones.observersOf(uid)]
        return all.some((observer) => zoneOf.get(observer) !== zoneOf.get(uid))
      })
      // Four cannot watch three hundred.
      if (sizes.at(-1) === 300) expect(seenFromAbroad.length).toBeGreaterThan(4 * 32)
      else expect(seenFromAbroad).toHaveLength(members.length)
    },
  )

  it('detect a crash in their own zone regardless of cross-zone latency', async () => {
    const foundAfter = async (distanceMs: number) => {
      await using test = await testCluster(12, inZones)
      setDistance(test, distanceMs)
      await test.advance(5000)
      const [victim, ...mates] = inZone(test, 'b')
      const startMs = test.nowMs
      test.crash(victim!)
      await test.advanceUntil(() => mates.every(({ state }) => state.unreachable.length === 1))
      return test.nowMs - startMs
    }
    expect(await foundAfter(150)).toBeLessThan((await foundAfter(0.3)) + 10)
  })
})

describe('a partition between zones', () => {
  it.each([10, 3])(
    'emits one event at its start and one at its end, with %i observers',
    async (observersMax) => {
      await using test = await testCluster(12, (i) => ({ ...inZones(i), observersMax }))
      setDistance(test, 40)
      const reported = test.nodes.map((node) => record(node, /^zone/))
      for (let time = 0; time < 2; time++) {
        test.cut(inZone(test, 'c'))
        await test.advance(15_000)
        expect(test.nodes[0]!.explain().zones).toMatchObject([
          { name: 'a', reachability: 'reachable' },
          { name: 'b', reachability: 'reachable' },
          { name: 'c', unreachable: 4, why: expect.stringContaining('cannot be reached from zone a') },
        ])
        test.heal()
        await test.advance(10_000)
        for (const [i, { self }] of test.nodes.entries()) {
          const zones = self.zone === 'c' ? ['a', 'b'] : ['c']
          expect(reported[i]!.splice(0)).toMatchObject([
            { type: 'zoneUnreachable', zones, from: self.zone },
            { type: 'zoneReachable', zones, from: self.zone },
          ])
        }
      }
    },
  )

  it('ends for a downed zone when its new incarnations join', async () => {
    const downing = keepMajority({ stableAfterMs: 5000 })
    await using test = await testCluster(6, (i) => ({ ...inZones(i), downing, rejoin: true }))
    const reported = record(test.nodes[0], /^zone/)
    test.cut(inZone(test, 'c'))
    await test.advanceUntil(() => test.nodes[0].state.members.length === 4)
    await test.advance(5000)
    expect(reported).toMatchObject([{ type: 'zoneUnreachable', zones: ['c'] }])
    test.heal()
    await test.advanceUntil(() => test.nodes[0].state.members.length === 6)
    await test.advance(5000)
    expect(reported.slice(1)).toMatchObject([{ type: 'zoneReachable', zones: ['c'] }])
  })

  it('is reported if downing begins while the event waits for another zone', async () => {
    const downing = keepMajority({ stableAfterMs: 2000 })
    await using test = await testCluster(5, (i) => ({ ...inZones(i), downing }))
    const survivors = [test.nodes[0], test.nodes[1], test.nodes[3]]
    const reported = survivors.map((node) => record(node, /^zone/))
    test.cut(survivors)
    await test.advanceUntil(() => survivors.every(({ state }) => state.members.length === 3))
    for (const events of reported) expect(events).toMatchObject([{ type: 'zoneUnreachable', zones: ['c'] }])
  })

  it('that a third zone bridges is reported without downing any member', async () => {
    await using test = await testCluster(12, inZones)
    const reported = test.nodes.map((node) => record(node, /^zone/))
    test.cut(inZone(test, 'a'), inZone(test, 'b'))
    await test.advance(20_000)
    expect(test.nodes.flatMap(({ state }) => state.unreachable)).toEqual([])
    expect(test.nodes[2].explain().zones?.map(({ apartFrom }) => apartFrom)).toEqual([['b'], ['a'], []])
    test.heal()
    await test.advance(10_000)
    for (const events of reported)
      expect(events).toEqual([
        { type: 'zoneLinkDegraded', zones: ['a', 'b'] },
        { type: 'zoneLinkRestored', zones: ['a', 'b'] },
      ])
  })

  it('is not reported if the last member of a zone leaves, or one of several crashes', async () => {
    await using test = await testCluster(5, inZones)
    const reported = record(test.nodes[0], /^zone/)
    await test.advanceUntil(test.nodes[2].leave())
    test.crash(test.nodes[1])
    await test.advance(10_000)
    expect(reported).toEqual([])
  })
})
