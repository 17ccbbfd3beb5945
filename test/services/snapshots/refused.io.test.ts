/** Replica placement, and claims that a partitioned owner has missed. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { MemberStatus } from '../../../src/membership/model/model.js'
import { DiskBackend } from '../../../src/services/snapshots/disk/disk-backend.js'
import { AvoidedDisks } from '../../../src/services/snapshots/replication/avoided-disks.js'
import { inOrder } from '../../../src/services/snapshots/replication/placement.js'
import { ReplicaClient } from '../../../src/services/snapshots/replication/replica-client.js'
import {
  ReplicatedBackend,
  type ReplicatedParts,
} from '../../../src/services/snapshots/replication/replicated-backend.js'
import { folderForTest } from '../../support/folders.js'
import { aMember } from '../../support/members.js'
import { ScriptedNode } from '../units/scripted-node.js'
import { bytes, owner } from './store-contract.js'

const memberOf = (uid: string, status: MemberStatus = 'up') =>
  aMember(1, { uid, nodeId: uid, status, address: { host: uid, port: 1 } })

test('copies go to members that stay', () => {
  const statuses = ['up', 'weaklyUp', 'leaving', 'exiting', 'down'] as const
  const members = [memberOf('self'), ...statuses.map((status) => memberOf(status, status))]
  const gone = { ...memberOf('gone'), reachability: 'unreachable' }
  const cluster = { on: () => {}, state: { self: members[0], members: [...members, gone] } }
  const peers = new ReplicaClient({ cluster, formation: { countedAmong: (all: unknown) => all } } as never)
  expect(peers.places.map(({ uid }) => uid)).toEqual(['up', 'weaklyUp'])
  expect(peers.others.map(({ uid }) => uid)).toEqual([...statuses])
})

test('no copy is on the host of its owner while others have members for it', () => {
  const on = (host: string, port: number) => ({ nodeId: `${host}${port}`, address: { host, port } })
  const members = [on('own', 2), on('own', 3), on('other', 1), on('other', 2)]
  for (const unit of 'abcdefgh')
    expect(
      inOrder(unit, members, [on('own', 1)])
        .map(({ address }) => address.host)
        .join(),
    ).toBe('other,other,own,own')
})

test('an owner fenced by a replica is then fenced by its own disk', async () => {
  const local = new DiskBackend(join(folderForTest(), 'snapshots'), () => {})
  onTestFinished(() => local.close())
  const later = { fence: 5, owner: owner('b', 2), from: 0 }
  // Another node has claimed the unit during a partition.
  const peers = { placesFor: () => [memberOf('b')], write: async () => ({ later }) }
  const holders = { note: () => expect.fail('nothing was kept'), of: () => undefined }
  const { runtime } = new ScriptedNode('ab', 'a')
  const [clock, avoided] = [runtime.clock, new AvoidedDisks(runtime)]
  const parts = { local, peers, holders, clock, avoided, copies: 2, self: () => memberOf('a') }
  const copied = new ReplicatedBackend(parts as unknown as ReplicatedParts)
  const mark = { fence: 3, owner: owner('a', 1), from: 0, version: 1, savedAtMs: 0 }
  expect(await copied.write('job', mark, bytes('late'))).toEqual(later)
  // It is cut off again.
  expect(await local.write('job', { ...mark, version: 2 }, bytes('later'))).toMatchObject({ fence: 5 })
})
