/**
 * What a member retains after other members have come and gone, and after it has rejoined. The heap and the
 * entry cache are process-wide, so this file runs in a process of its own.
 */
import { queryObjects } from 'node:v8'
import { expect, it } from 'vitest'
import { Incarnation } from '../../../src/cluster/lifecycle/incarnation.js'
import type { MemberEntry, PresenceEntry } from '../../../src/membership/model/model.js'
import { MessagingEndpoint } from '../../../src/messaging/endpoint.js'
import { DIRECTORY_LIMITS } from '../../../src/services/directory/limits.js'
import { LiveDirectory } from '../../../src/services/directory/live-directory.js'
import { DepartedMembers } from '../../../src/services/directory/node-registry.js'
import { sharedMember, sharedPresence, sharedRows } from '../../../src/wire/entry-cache.js'
import { uidOf } from '../../support/members.js'
import { testCluster } from '../../support/test-cluster.js'
import { memberOf, stagedNode } from './staged-node.js'

it('does not accumulate incarnations over rejoins', async () => {
  await using test = await testCluster(2, { rejoin: true })
  const [first, second] = test.nodes
  const counts = () => [Incarnation, MessagingEndpoint].map((type) => queryObjects(type, { format: 'count' }))
  const rejoin = async () => {
    const rejoined = new Promise((resolve) => second.once('rejoined', resolve))
    await test.advanceUntil(Promise.all([first.down(second.self), rejoined]))
    await test.advance(30_000)
  }
  await rejoin()
  const before = counts()
  for (let i = 0; i < 3; i++) await rejoin()
  for (const [i, count] of counts().entries()) expect(count).toBeLessThanOrEqual(before[i]!)
})

it('keeps only the latest former members, besides current and bound ones', () => {
  const { runtime, cluster } = stagedNode()
  const directory = new LiveDirectory(runtime, cluster.self, undefined)
  const departed = new DepartedMembers(directory)
  directory.put('key/n4', 'a public key')
  for (let number = 1; number <= 2000; number++) {
    const member = memberOf(number)
    directory.put(`node/n${number}`, { uid: member.uid, address: 'host:1', roles: [], seenAtMs: number })
    if (number > 3) departed.onRemoved(member, cluster.state.members)
  }
  const { formerNodesKept } = DIRECTORY_LIMITS
  expect(directory.list('node/').length).toBeLessThan(4 + formerNodesKept + 32)
  for (const number of [1, 4, 2001 - formerNodesKept, 2000])
    expect(directory.get(`node/n${number}`)).toBeDefined()
})

it('deletes the subscriptions and services of a removed member if no other member has any', async () => {
  await using test = await testCluster(2)
  const [staying, leaving] = test.nodes
  leaving.topic('t').subscribe(() => {})
  leaving.registry.register('api')
  const records = () => ['topics/', 'services/'].flatMap((prefix) => staying.directory.list(prefix))
  await test.advanceUntil(() => records().length === 2)
  await test.advanceUntil(leaving.leave())
  await test.advance(1000)
  expect(records()).toEqual([])
})

it('drops the cached gossip entries of a removed member, except for its tombstone', async () => {
  await using test = await testCluster(2)
  const { self } = test.nodes[1]
  const { uid } = self
  const member = (status: string) => sharedMember({ ...self, status } as unknown as MemberEntry)
  const rows = () => sharedRows({ observer: uid, seq: 0, rollCall: 0, rows: [] })
  const presence = () => sharedPresence({ uid, seq: 0, floor: uidOf(0) } as PresenceEntry)
  const lookUp = () => [member('exiting'), rows(), presence(), member('removed')]
  test.crash(test.nodes[1])
  const before = lookUp()
  test.nodes[0].down(self)
  await test.advanceUntil(() => test.nodes[0].state.members.length === 1)
  expect(lookUp().map((entry, at) => entry === before[at])).toEqual([false, false, false, true])
})

it('drops cached gossip entries when tombstones expire', () => {
  const presence = (uid: number, floor: number) =>
    ({ uid: uidOf(uid), seq: 1, floor: uidOf(floor) }) as PresenceEntry
  const cached = sharedPresence(presence(1, 0))
  expect(sharedPresence(presence(1, 0))).toBe(cached)
  sharedPresence(presence(2, 2 ** 64 - 2 ** 11))
  expect(sharedPresence(presence(1, 0))).not.toBe(cached)
})
