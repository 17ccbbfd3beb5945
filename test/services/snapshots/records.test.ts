/** The holder index, and the validation of snapshot metadata. */
import { crc32 } from 'node:zlib'
import { describe, expect, test, vi } from 'vitest'
import type { Affiliation } from '../../../src/membership/model/model.js'
import { claimFile, folderOf, parseClaimFile } from '../../../src/services/snapshots/format/file-names.js'
import { readRecord } from '../../../src/services/snapshots/format/metadata.js'
import {
  readHeader,
  readSnapshot,
  snapshotHeader,
} from '../../../src/services/snapshots/format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import { mergeRecords } from '../../../src/services/snapshots/model/order.js'
import { HolderIndex } from '../../../src/services/snapshots/replication/holder-index.js'
import { copiesMissing, inOrder } from '../../../src/services/snapshots/replication/placement.js'
import { json } from '../../../src/services/snapshots/replication/replica-server.js'
import { snapshotHealth } from '../../../src/services/snapshots/replication/replicated-snapshots.js'
import { UnitQueue } from '../../../src/services/snapshots/unit-queue.js'
import { formerNames } from '../../../src/services/storage/former-node-ids.js'
import type { StoragePart } from '../../../src/services/storage/storage.js'
import { gate, lower, MapDirectory, outcome, uidOf } from '../units/scripted-node.js'
import { BYTES, markOf, ownerOf } from './backends.js'

const MARK = markOf('a')

describe('holders', () => {
  function noted() {
    const directory = new MapDirectory()
    const others = new Map<string, Affiliation>([[uidOf('f'), 'stranger']])
    const affiliationOf = (uid: string) => others.get(uid) ?? 'member'
    return { directory, others, affiliationOf, holders: new HolderIndex(directory, affiliationOf, () => {}) }
  }

  test("of this cluster outlast their owner's tombstone, but not a rejoin", () => {
    const { holders, others } = noted()
    holders.note('job', markOf('a', 5), ['a'])
    holders.note('job', markOf('f', 9), ['f'])
    others.set(uidOf('a'), 'forgotten')
    expect(holders.own('job')?.fence).toBe(5)
    holders.forgetOwn()
    holders.rememberOwn()
    expect(holders.own('job')).toBeUndefined()
  })

  test('of this cluster win over foreign ones with a higher token', () => {
    const { directory, holders } = noted()
    holders.note('job', markOf('a', 5), ['a'])
    const own = holders.of('job')
    holders.note('job', markOf('f', 9), ['f'])
    const later = { ...own, fence: 6, at: ['b'] }
    expect([holders.of('job')?.fence, holders.own('job')]).toEqual([9, own])
    expect(holders.awaited('job', [own, undefined, later, { ...later, fence: 7, at: 'c' }])).toEqual(later)
    expect(holders.awaited('job', [undefined])?.fence).toBe(9)
    directory.put('kept/job', null)
    expect([holders.own('job'), holders.awaited('job', [own])]).toEqual([undefined, undefined])
  })

  test('of the winning history win over those that this cluster noted in a losing one (A8)', () => {
    const { directory, affiliationOf } = noted()
    let history = 'first'
    const holders = new HolderIndex(
      directory,
      affiliationOf,
      () => {},
      Date.now,
      () => history,
    )
    holders.note('job', { ...markOf('a', 5), history: 'first' }, ['a'])
    const own = holders.of('job')
    holders.note('job', { ...markOf('f', 9), history: 'second' }, ['f'])
    const awaitedIn = (current: string) => {
      history = current
      return holders.awaited('job', [own])?.at
    }
    expect(['first', 'second', 'third'].map(awaitedIn)).toEqual([['a'], ['f'], ['a']])
  })

  test('are unique, bounded, ranked by token, and rewritten only on a change', () => {
    lower(SNAPSHOT_LIMITS, { holdersMax: 2 })
    const { directory, holders } = noted()
    holders.note('job', markOf('a', 5), [...'cbaa'])
    holders.note('job', markOf('a', 5, 2), [...'ba'])
    holders.note('job', markOf('b', 4), ['f'])
    expect(holders.of('job')).toEqual({ fence: 5, version: 1, owner: ownerOf('a'), at: ['a', 'b'] })
    holders.note('job', markOf('b', 600), [...'ab'])
    expect([holders.versionOf('job'), directory.lastRank]).toEqual([600, 600])
  })

  test('match only the same set under the same claim', () => {
    const { holders } = noted()
    holders.note('job', MARK, [...'abc'])
    expect(['cab', 'ab', 'abcd', 'abd'].filter((at) => holders.has('job', MARK, [...at]))).toEqual(['cab'])
    expect(holders.has('job', markOf('a', 2), [...'abc'])).toBe(false)
    lower(SNAPSHOT_LIMITS, { holdersMax: 3 })
    expect(holders.has('job', MARK, [...'dcba'])).toBe(true)
  })

  test('are added only under the same claim, and displace absent ones', () => {
    lower(SNAPSHOT_LIMITS, { holdersMax: 3 })
    const { holders } = noted()
    expect([holders.add('job', MARK, ['a']), holders.of('job')]).toEqual([true, undefined])
    holders.note('job', MARK, [...'abc'])
    expect([holders.add('job', markOf('b', 2), ['f']), holders.add('job', MARK, [...'cd'])]).toEqual([
      true,
      true,
    ])
    expect(holders.of('job')?.at).toEqual([...'bcd'])
  })

  test.each<object>([{ at: 'a' }, { at: ['a', 1] }, { version: -1 }, { uid: 'a' }])(
    'with %j are none',
    (wrong) => {
      const { directory, holders } = noted()
      directory.put('kept/job', { fence: 1, version: 1, ...ownerOf('a'), at: ['a'], ...wrong })
      expect([holders.of('job'), holders.knownNodeIds().size]).toEqual([undefined, 0])
    },
  )

  test('are explained as far as they concern this node', () => {
    const { directory, holders } = noted()
    holders.note('copied', MARK, [...'ab'])
    holders.note('foreign', markOf('b'), ['b'])
    expect(snapshotHealth(directory, 'a', undefined)).toEqual({
      elsewhere: 0,
      uncopied: 0,
      why: 'the disk of this node accepts snapshots',
    })
    holders.note('job', MARK, ['b'])
    for (const unit of '123456') holders.note(unit, MARK, ['a'])
    expect(snapshotHealth(directory, 'a', 'full')).toEqual({
      fault: 'full',
      elsewhere: 1,
      uncopied: 6,
      why: expect.stringMatching(
        /cannot save snapshots: full; .* of job instead; .* of 1, 2, 3, 4, 5 and 1 more:/,
      ),
    })
  })
})

describe('former names', () => {
  const names = (nodeId: string, part: object) => formerNames(part as StoragePart, nodeId, new Set('k'))
  test('are the last eight and those of holders, written only when they change', async () => {
    const part = { get: async () => json([1, ...'abcdefghijk']), write: vi.fn(async () => {}) }
    await names('a', part)
    expect(await names('b', part)).toEqual([...'acdefghk'])
    expect(part.write.mock.calls).toEqual([[[{ key: 'names', value: json([...'bacdefghk']) }]]])
  })

  test('are unknown on a disk that fails', async () => {
    const fail = () => Promise.reject(new Error('broken'))
    expect(await names('a', { get: fail, write: fail })).toBeUndefined()
  })
})

test.each<object>([
  { fence: 0 },
  { fence: 1.5 },
  { from: -1 },
  { version: -1 },
  { savedAtMs: -1 },
  { owner: null },
  { owner: { uid: uidOf('a') } },
  { owner: { nodeId: 'a', uid: 'a' } },
  { discarded: { version: 1 } },
  { discarded: { ...MARK, version: -1 } },
])('a record with %j is invalid', (wrong) => {
  expect(readRecord({ snapshots: [MARK, { ...MARK, ...wrong }] })).toBeUndefined()
})

test('a record allows version 0, and needs a complete claim or none', () => {
  const snapshots = [{ ...markOf('a', 1, 0), savedAtMs: 0, discarded: markOf('a', 1, 0) }]
  expect([{ snapshots }, { snapshots, claim: {} }, {}, null].map(readRecord)).toEqual([
    { snapshots },
    ...Array(3),
  ])
})

test('merging removes duplicates and discarded snapshots', () => {
  const discarded = markOf('a', 1, 2)
  const snapshots = [{ ...markOf('b', 3), discarded }, markOf('b', 2), markOf('a', 2)]
  const records = [
    { claim: { ...MARK, discarded: MARK }, snapshots: [discarded, markOf('a', 2)] },
    { claim: markOf('b', 3), snapshots },
  ]
  expect(mergeRecords(records)).toEqual({ claim: snapshots[0], snapshots })
})

test('copies go to one member of each other host first, and differ by unit', () => {
  const all = [...'xxyyzz'].map((host, at) => ({ nodeId: `${at}`, address: { host, port: at } }))
  const orders = [...'abcdefgh'].map((unit) =>
    inOrder(unit, all, all.slice(0, 1))
      .map(({ address }) => address.host)
      .join(''),
  )
  for (const order of orders) expect(order).toMatch(/^(yz|zy){2}xx$/)
  expect(new Set(orders).size).toBeGreaterThan(1)
  expect(copiesMissing(all, all, 2)).toBe(0)
})

describe('a file', () => {
  const fileOf = async (bytes: Uint8Array, mark = MARK, unit = 'job') =>
    Buffer.concat([await snapshotHeader(unit, mark, bytes), bytes])
  test('is invalid if truncated or changed anywhere', async () => {
    const file = await fileOf(BYTES)
    for (const [at, byte] of file.entries())
      for (const wrong of [file.subarray(0, at), Buffer.from(file).fill(byte ^ 1, at, at + 1)])
        expect(await readSnapshot(wrong), `at ${at}`).toBeUndefined()
  })

  test('has a valid header of at most 4096 bytes', async () => {
    const room = 4096 - (await snapshotHeader('', MARK, BYTES)).length
    const files = [
      fileOf(BYTES, MARK, 'x'.repeat(room)),
      fileOf(BYTES, MARK, 'x'.repeat(room + 1)),
      fileOf(BYTES, markOf('a', 0)),
    ]
    expect((await Promise.all(files)).map((file) => readHeader(file)?.bytesAt)).toEqual([
      4096,
      undefined,
      undefined,
    ])
  })

  test('has at most four origins, and sound ones', async () => {
    const origin = { fence: 1, uid: uidOf('a'), version: 1 }
    const lists = [Array(4).fill(origin), Array(5).fill(origin), [null], [{ ...origin, uid: 'a' }], 'a']
    const files = await Promise.all(lists.map((origins) => fileOf(BYTES, { ...MARK, origins } as never)))
    expect(files.map((file) => readHeader(file) !== undefined)).toEqual([true, false, false, false, false])
  })

  test('that is large is fully checksummed without blocking the event loop', async () => {
    const [bytes, turned] = [Buffer.alloc(2 ** 22 + 1, 1), vi.fn()]
    setImmediate(turned)
    expect(readHeader(await fileOf(bytes))?.meta.sum).toBe(crc32(bytes))
    expect(turned).toHaveBeenCalled()
  })

  test('is named as in every release', () => {
    expect(folderOf('abc')).toBe('abc.ba7816bf8f01cfea414140de')
    expect(folderOf('A-/.'.repeat(20))).toMatch(/^(A-__){15}\.\w{24}$/)
    const name = { fence: Number.MAX_SAFE_INTEGER, uid: uidOf('a') }
    expect([claimFile(name), `${claimFile(name)}.unfinished`].map(parseClaimFile)).toEqual([name, undefined])
  })
})

test('the tasks of a unit run in sequence, even after a failure', async () => {
  const [queue, second] = [new UnitQueue(), gate()]
  const first = queue.take('job', () => Promise.reject(new Error('boom')))
  void queue.take('job', () => second.passed)
  await outcome(first)
  const waits = [queue.take('job', async () => 3), queue.take('other', async () => 4), queue.settled()]
  expect(await Promise.all(waits.map(outcome))).toEqual(['pending', 4, 'pending'])
  second.open()
  expect(await Promise.all(waits)).toEqual([3, 4, undefined])
})
