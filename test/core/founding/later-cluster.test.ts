import { expect, it } from 'vitest'
import { Founding } from '../../../src/core/founding/founding.js'
import type { LastMember } from '../../../src/core/model/settings.js'
import { at, peer, range, Scene, uid } from '../scene.js'

function start(lastMembers: readonly LastMember[]) {
  const s = new Scene(0, { seeds: [at(1)], lastMembers })
  const founding = new Founding(s.env)
  founding.start()
  const isOutside = (n: number) => {
    founding.questionTo(peer(n))
    founding.answered(uid(n), { type: 'initJoinNack', reason: 'notJoined', named: uid(n), remembers: true })
  }
  return { s, founding, isOutside, kept: () => founding.expected.later.notedIn(undefined) }
}

const members = (count: number) => range(1, count).map((n) => peer(n))

it.each([3, 200])('waits for a later cluster after a restart, and calls it: %i remembered', (count) => {
  const first = start(members(count))
  first.isOutside(2)
  first.founding.speaksAsMember(peer(2), uid(2))
  first.founding.speaksAsMember(peer(2), uid(2))
  expect(first.s.did().filter((what) => what === 'remember')).toHaveLength(1)

  const { s, founding, isOutside, kept } = start(first.kept() ?? [])
  s.time(60_000)
  expect(founding.callees()).toContainEqual(at(2))
  expect(founding.expected.at()).toEqual([at(2)])
  isOutside(2)
  expect(founding.expected.at()).toEqual([])
  expect(kept()).toEqual(members(count))
})

it('keeps nothing of the cluster that it was in', () => {
  const { founding, kept } = start(members(3))
  founding.speaksAsMember(peer(2), uid(2))
  expect(kept()).toBeUndefined()
})

it('knows the later cluster by its founder, and forgets it for another one', () => {
  const { founding, kept } = start([peer(1), { ...peer(2), laterFounder: uid(2) }, peer(3)])
  founding.speaksAsMember(peer(3), uid(2))
  expect([founding.expected.isLater, kept()]).toEqual([
    true,
    [...members(2), { ...peer(3), laterFounder: uid(2) }],
  ])
  founding.speaksAsMember(peer(3), uid(3))
  expect([founding.expected.isLater, kept()]).toEqual([false, members(3)])
})

it('keeps the word of a member that has moved, at an address without a vote', () => {
  const { founding, kept } = start([peer(1), { ...peer(2), laterFounder: uid(2) }, peer(3)])
  founding.speaksAsMember(peer(3, 3, 50), uid(2))
  const moved = { nodeId: peer(3).nodeId, address: at(50), isFormer: true, laterFounder: uid(2) }
  expect(kept()).toEqual([...members(3), moved])
})
