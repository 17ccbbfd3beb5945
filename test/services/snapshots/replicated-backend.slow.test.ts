/** Claims, saves and discards with failed disks, failed members and later claims. */
import { describe, expect, test, vi } from 'vitest'
import type { DowningStrategy } from '../../../src/membership/model/downing-strategy.js'
import type { Member } from '../../../src/membership/model/model.js'
import type { Authority } from '../../../src/services/authority/authority.js'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import { json } from '../../../src/services/snapshots/replication/replica-server.js'
import { failure, gate, lower, outcome, uidOf } from '../units/scripted-node.js'
import { BYTES, type LinkedNode, linked, markOf, STORAGE } from './backends.js'

const LATE = failure('ERR_SKEIN_TIMEOUT')
const fencedBy = (nodeId: string) => ({
  code: 'ERR_SKEIN_FENCED',
  message: expect.stringContaining(`belongs to ${nodeId} `),
})
const most: Partial<DowningStrategy> = {
  isEnough: (members) => 2 * members.filter(({ reachable }) => reachable).length > members.length,
}
const indexUpdates = (node: LinkedNode) => node.heard.filter((type) => type === 'holders').length

describe('a claim', () => {
  test.each([0, 1, 2])('is retried above one that member %i accepted meanwhile', async (at) => {
    const { a, all } = linked('abc')
    const { disk } = all[at]!
    vi.spyOn(disk, 'claim').mockImplementationOnce(() => disk.claim('job', markOf('f', 7)))
    expect((await a.claim()).fence).toBe(8)
  })

  test('needs another disk if the local one fails', async () => {
    const { a, b } = linked('ab')
    const full = failure('ERR_SKEIN_STORAGE')
    vi.spyOn(a.disk, 'claim').mockRejectedValue(full).mockRejectedValueOnce(LATE)
    await expect(a.claim()).rejects.toBe(LATE)
    await a.claim()
    b.instead['claim'] = json({})
    await expect(a.claim()).rejects.toBe(full)
  })

  test('proceeds without the local disk only if the holders are known', async () => {
    const { a, b } = linked('ab')
    a.disk.fault = 'broken'
    await b.disk.add('job', markOf('b'))
    await expect(a.claim()).rejects.toThrow('broken')
    b.believe(markOf('b'), 'b')
    expect((await a.claim()).snapshot?.bytes).toEqual(BYTES)
    vi.spyOn(b.disk, 'read').mockResolvedValue(undefined)
    await expect(a.claim()).rejects.toThrow('broken')
  })

  test.each([false, true])('reports missing state (older ones accepted: %s)', async (acceptOlder) => {
    const { a } = linked('a', { acceptOlder })
    await a.disk.add('job', markOf('a', 1, 2))
    a.believe(markOf('f', 7, 9), 'ef')
    expect(await outcome(a.claim())).toMatchObject(acceptOlder ? { fence: 8 } : STORAGE)
    expect(a.events[0]).toEqual({
      type: 'snapshotMissing',
      unit: 'job',
      last: { fence: 7, version: 9 },
      found: { fence: 1, version: 2 },
      at: ['e', 'f'],
      isAccepted: acceptOlder,
    })
    expect((await a.disk.look('job')).claim?.fence).toBe(acceptOlder ? 8 : 1)
  })

  test('detects an index entry written during the claim', async () => {
    const { a, b } = linked('ab')
    vi.spyOn(b.disk, 'claim').mockImplementation(async (_unit, claim) => {
      b.believe(markOf('f'), 'f')
      return claim
    })
    await expect(a.claim()).rejects.toThrow('have no snapshot')
  })

  test('does not wait for discarded state', async () => {
    const { a } = linked('a')
    a.believe(markOf('f'), 'f')
    await a.disk.claim('job', { ...markOf('f'), discarded: markOf('f') })
    expect((await a.claim()).snapshot).toBeUndefined()
  })

  test('reads from holders first, and from others where those fail', async () => {
    const { a, b, c } = linked('abc')
    for (const { disk } of [b, c]) await disk.add('job', markOf('c'))
    a.believe(markOf('c'), 'c')
    await a.claim()
    expect(b.heard).not.toContain('read')
    c.instead['read'] = LATE
    expect((await a.claim()).snapshot?.version).toBe(1)
  })

  test('does not start empty if the holder becomes unreachable before the read', async () => {
    const { a, b } = linked('ab')
    await b.disk.add('job', markOf('b'))
    vi.spyOn(a.disk, 'read').mockImplementation(
      async () => void a.change('b', { reachability: 'unreachable' }),
    )
    await expect(a.claim()).rejects.toMatchObject(STORAGE)
  })

  test('by a member is accepted despite a higher uid of its nodeId', async () => {
    const { a } = linked('a')
    await a.claim()
    await a.disk.claim('job', { ...markOf('a', 2), owner: { nodeId: 'a', uid: uidOf('f') } })
    expect((await a.claim('job', 5)).fence).toBe(5)
  })
})

describe('a write', () => {
  test.each([
    ['save', 0],
    ['save', 1],
    ['discard', 0],
    ['discard', 1],
  ] as const)('by %s is refused for a later claim on disk %i, and holders stay', async (method, at) => {
    const { a, all } = linked('ab')
    const claim = await a.claim()
    await claim.save(BYTES)
    await all[at]?.disk.claim('job', markOf('f', 7))
    await expect(claim[method](BYTES)).rejects.toMatchObject(fencedBy('f'))
    expect(a.store.holders?.('job')).toEqual(['a', 'b'])
  })

  test.each([
    [7, 'f'],
    [9, 'e'],
  ])('is refused by the latest claim of %i and 8', async (fence, latest) => {
    const { a, b, c } = linked('abc')
    const claim = await a.claim()
    await Promise.all([b.disk.claim('job', markOf('e', fence)), c.disk.claim('job', markOf('f', 8))])
    a.disk.fault = 'full'
    await expect(claim.save(BYTES)).rejects.toMatchObject(fencedBy(latest))
  })

  test('stores the later claim of a holder on the local disk', async () => {
    const { a, b } = linked('ab')
    const claim = await a.claim()
    await b.disk.claim('job', markOf('f', 7))
    await expect(claim.save(BYTES)).rejects.toMatchObject(fencedBy('f'))
    expect((await a.disk.look('job')).claim?.fence).toBe(7)
  })

  test('is refused while another of its claim runs', async () => {
    const claim = await linked('a').a.claim()
    const first = claim.save(BYTES)
    await expect(claim.save(BYTES)).rejects.toThrow('one call at a time')
    expect(await first).toBe(1)
  })

  test('is refused where only the directory knows a later owner', async () => {
    const { a } = linked('a')
    const claim = await a.claim()
    a.believe(markOf('f', 7), 'f')
    await expect(claim.save(BYTES)).rejects.toMatchObject(fencedBy('f'))
    expect(a.store.counters()).toEqual({ snapshotsElsewhere: 0, snapshotsUncopied: 0 })
  })

  test('is counted each time that it is elsewhere, or has no copy', async () => {
    const { a, b } = linked('ab')
    const claim = await a.claim()
    for (const full of [undefined, a, b, a, b, a]) {
      for (const node of [a, b]) node.disk.fault = node === full ? 'full' : undefined
      await claim.save(BYTES)
    }
    expect(a.store.counters()).toEqual({ snapshotsElsewhere: 3, snapshotsUncopied: 2 })
    expect(a.store.facts()).toMatchObject({ fault: 'full', elsewhere: 1, uncopied: 0 })
  })

  test('succeeds with a warning if the directory is full', async () => {
    const { a } = linked('ab', { downing: most })
    a.directory.isFull = true
    expect([await outcome((await a.claim()).save(BYTES)), a.warnings.length]).toEqual([1, 1])
  })
})

describe('a slow holder', () => {
  const writesTo = (node: LinkedNode) => node.heard.filter((type) => type === 'keep').length

  test('is replaced after a second, and then gets only trial writes, with back-off', async () => {
    const { a, all } = linked('abcd', { downing: most })
    const claim = await a.claim()
    await claim.save(BYTES)
    const slow = all.findLast(({ nodeId }) => a.store.holders?.('job')?.includes(nodeId))!
    slow.instead['keep'] = 'silence'
    const saved = claim.save(BYTES)
    await a.pass(999)
    expect(await outcome(saved)).toBe('pending')
    await a.pass(1)
    expect(await outcome(saved)).toBe(2)
    const trialsAtS: number[] = []
    for (let second = 1; second <= 16; second += 1) {
      const before = writesTo(slow)
      await a.pass(1000)
      expect(await outcome(claim.save(BYTES))).toBe(2 + second)
      if (writesTo(slow) > before) trialsAtS.push(second)
    }
    expect([trialsAtS, a.store.holders?.('job')?.length, a.warnings.length]).toEqual([[1, 3, 7, 15], 3, 1])
  })

  test('is chosen again at once if it was only unreachable', async () => {
    const { a, c } = linked('abc')
    const claim = await a.claim()
    c.instead['keep'] = LATE
    await claim.save(BYTES)
    c.instead = {}
    await claim.save(BYTES)
    expect(a.store.holders?.('job')).toEqual(['a', 'b'])
    a.emit('reachable', { members: [c.self] })
    await claim.save(BYTES)
    expect(a.store.holders?.('job')).toEqual(['a', 'b', 'c'])
  })

  test('is waited for while only one disk has the snapshot', async () => {
    const { a, b } = linked('ab')
    const claim = await a.claim()
    const slow = gate<undefined>()
    vi.spyOn(b.disk, 'write').mockReturnValue(slow.passed)
    const saved = claim.save(BYTES)
    await a.pass(9000)
    expect(await outcome(saved)).toBe('pending')
    slow.open(undefined)
    expect([await saved, a.store.holders?.('job')]).toEqual([1, ['a', 'b']])
  })
})

describe('a save with one copy', () => {
  test('is sent again to a member that has not replied, before the index names one holder', async () => {
    const { a, b } = linked('ab')
    const claim = await a.claim()
    await claim.save(BYTES)
    b.instead['keep'] = LATE
    const saved = claim.save(BYTES)
    await a.pass(3000)
    expect([await outcome(saved), a.store.holders?.('job')]).toEqual(['pending', ['a', 'b']])
    b.instead = {}
    await a.pass(200)
    expect([await saved, (await b.disk.look('job')).snapshots[0]?.version]).toEqual([2, 2])
  })

  test('waits only once for a reachable member that never replies', async () => {
    const { a, b } = linked('ab', { downing: { stableAfterMs: 0 } })
    const claim = await a.claim()
    b.instead['keep'] = LATE
    const saved = claim.save(BYTES)
    await a.pass(4800)
    expect(await outcome(saved)).toBe('pending')
    await a.pass(200)
    expect([await outcome(saved), await outcome(claim.save(BYTES))]).toEqual([1, 2])
  })

  test('is acknowledged if it keeps timing out on a link that carries other saves', async () => {
    const { a, b } = linked('ab')
    const [large, small] = [await a.claim(), await a.claim('small')]
    b.instead['keep'] = 'silence'
    const saved = large.save(BYTES).catch((error) => error)
    for (let round = 0; round < 8; round++) {
      expect(await outcome(saved)).toBe('pending')
      await a.pass(3900)
      b.instead = {}
      await small.save(BYTES)
      b.instead['keep'] = 'silence'
    }
    expect([await outcome(saved), a.store.holders?.('job')]).toEqual([1, ['a']])
  })

  test('does not wait for a member that has become unreachable', async () => {
    const { a, b } = linked('ab')
    const claim = await a.claim()
    b.instead['keep'] = LATE
    const saved = claim.save(BYTES)
    await a.pass(1000)
    a.change('b', { reachability: 'unreachable' })
    await a.pass(200)
    expect([await outcome(saved), a.store.holders?.('job')]).toEqual([1, ['a']])
  })

  test('is fenced by a later claim that the second attempt finds', async () => {
    const { a, b } = linked('ab')
    const claim = await a.claim()
    b.instead['keep'] = LATE
    const saved = claim.save(BYTES).catch((error) => error)
    await a.pass(1000)
    await b.disk.claim('job', markOf('f', 7))
    b.instead = {}
    await a.pass(200)
    expect(await saved).toMatchObject(fencedBy('f'))
  })
})

describe('a discard', () => {
  test('is remembered by the index if no disk that answers has its tombstone', async () => {
    const { a, b, c } = linked('abc')
    const claim = await a.claim()
    await claim.save(BYTES)
    for (const node of [b, c]) node.instead['discard'] = LATE
    await claim.discard()
    b.change('a', { reachability: 'unreachable' })
    a.disk.records.clear()
    expect((await b.claim()).snapshot).toBeUndefined()
  })

  test('removes the expired tombstones of other units from the index', async () => {
    const { a } = linked('a')
    const keys = () => a.directory.list('kept/').map(({ key }) => key)
    const date = vi.spyOn(a.runtime, 'dateMs')
    for (const [day, unit] of [0, 0.5, 1.25].map((day, i) => [day, `unit-${i}`] as const)) {
      date.mockReturnValue(day * SNAPSHOT_LIMITS.indexTombstoneMs)
      await (await a.claim(unit)).discard()
    }
    expect(keys()).toEqual(['kept/unit-1', 'kept/unit-2'])
  })

  test('that has failed does not end the wait for the holders of a later save', async () => {
    const { a, b, c } = linked('abc', { copies: 0, downing: most })
    const claim = await a.claim()
    await claim.save(BYTES)
    vi.spyOn(a.directory, 'put').mockImplementationOnce(() => {})
    vi.spyOn(a.directory, 'stored').mockRejectedValueOnce(LATE)
    await expect(claim.discard()).rejects.toBe(LATE)
    await claim.save(BYTES)
    for (const node of [b, c]) node.change('a', { reachability: 'unreachable' })
    await expect(b.claim()).rejects.toThrow('snapshot 2 or a later one')
  })
})

describe('witnesses', () => {
  test('get an entry only if it has changed or left the cache', async () => {
    lower(SNAPSHOT_LIMITS, { unitsKnownMax: 1 })
    const { a, b } = linked('ab')
    const claim = await a.claim()
    const save = () => claim.save(BYTES).then(() => indexUpdates(b))
    expect([await save(), await save()]).toEqual([1, 1])
    a.believe(markOf('a'), 'ab')
    expect(await save()).toBe(2)
    b.disk.fault = 'full'
    expect(await save()).toBe(3)
    await (await a.claim('other')).save(BYTES)
    expect(await save()).toBe(5)
  })

  test.each([0, 1])('count once member %i has the record on its disk', async (at) => {
    const { a, all } = linked('ab')
    const stored = gate()
    all[at]!.directory.stored = () => stored.passed.then(() => true)
    const saved = (await a.claim()).save(BYTES)
    expect(await outcome(saved)).toBe('pending')
    stored.open()
    expect(await saved).toBe(1)
  })

  test('that are silent are not waited for beyond a quorum', async () => {
    const { a, c } = linked('abc')
    c.instead['holders'] = 'silence'
    expect(await outcome((await a.claim()).save(BYTES))).toBe(1)
  })

  test('get an entry after a membership change only if they lack it', async () => {
    const { a, c, all } = linked('abcde', { downing: most, copies: 0 })
    c.instead['holders'] = LATE
    const claim = await a.claim()
    await claim.save(BYTES)
    c.instead = {}
    for (const _ of [1, 2]) {
      a.emit('memberUp', { member: c.self })
      await claim.save(BYTES)
      expect(all.map(indexUpdates)).toEqual([0, 1, 2, 1, 1])
    }
  })

  test('no longer count towards the quorum once removed', async () => {
    const { a, b, c, d, all } = linked('abcde', { downing: most, copies: 0 })
    for (const node of all.slice(3)) node.instead['holders'] = LATE
    const claim = await a.claim()
    await claim.save(BYTES)
    a.members = a.members.filter(({ nodeId }) => nodeId !== b.nodeId && nodeId !== c.nodeId)
    a.emit('memberRemoved', { member: c.self })
    const saved = claim.save(BYTES)
    expect(await outcome(saved)).toBe('pending')
    d.instead = {}
    await a.pass(200)
    expect(await saved).toBe(2)
  })

  test.each([LATE, json(false)])(
    'that reject the entry are retried until the timeout, on each save (%#)',
    async (answer) => {
      const { a, b } = linked('ab', { downing: most })
      b.instead['holders'] = answer
      const claim = await a.claim()
      const saved = claim.save(BYTES).catch((error) => error)
      await a.pass(11_000)
      expect([await outcome(saved), indexUpdates(b)]).toMatchObject([
        { ...STORAGE, message: expect.stringContaining('too few') },
        55,
      ])
      expect(await outcome(claim.save(BYTES))).toBe('pending')
    },
  )

  test('without a quorum prevent the entry, but not history()', async () => {
    const { a } = linked('ab', { downing: most })
    const claim = await a.claim()
    a.change('b', { reachability: 'unreachable' })
    expect([await outcome(claim.save(BYTES)), a.store.holders?.('job')]).toEqual(['pending', undefined])
    expect(await outcome(a.store.history('job'))).toHaveLength(1)
  })

  test.each<[Partial<Member>, boolean]>([
    [{}, true],
    [{ status: 'leaving' }, true],
    [{ status: 'exiting' }, false],
    [{ upNumber: 0 }, false],
  ])('under downAll are all needed, with %j: %s', async (changes, waits) => {
    const { a, c } = linked('abc', { downing: { ...most, name: 'downAll' } })
    c.instead['look'] = LATE
    a.change('c', changes)
    expect((await outcome(a.claim())) === 'pending').toBe(waits)
  })

  test('are shown to the strategy in the order of their addresses', async () => {
    const { a, b } = linked('ab', { downing: { isEnough: ([first]) => first?.reachable === true } })
    a.members = a.members.toReversed()
    b.instead['look'] = LATE
    expect(await outcome(a.claim())).toMatchObject({ fence: 1 })
  })

  test.each(['closed', 'down', 'another'])('count for nothing once this node is %s', async (what) => {
    const { a } = linked('a')
    a.directory.stored = async () => {
      if (what === 'closed') a.emit('closed')
      else a.change('a', what === 'down' ? { status: 'down' } : { uid: uidOf('e') })
      return true
    }
    const saved = (await a.claim()).save(BYTES).catch((error) => error)
    await a.pass(200)
    expect(await outcome(saved)).toMatchObject({
      ...STORAGE,
      message: expect.stringContaining('no longer a member'),
    })
  })

  test.each(['returning', 'holder', 'owner'])(
    'of a new cluster wait a while for a %s of the last one',
    async (who) => {
      const { a, b } = linked('ab')
      await a.pass(9000)
      if (who === 'holder') a.believe(markOf('f'), 'af')
      if (who === 'owner') a.directory.takeIn('', 'unit/x', { key: 'unit/x', version: 1, author: 'f' })
      a.emit('clusterFounded', who === 'returning' ? { returning: ['f'] } : {})
      // A node that answered is alive, and gets as long as downing would take.
      if (who === 'returning') await a.pass(6000)
      const claim = a.claim('other')
      await a.pass(4999)
      expect([await outcome(claim), await outcome(b.claim('other'))]).toEqual(['pending', 'pending'])
      await a.pass(1)
      expect(await outcome(claim)).toMatchObject({ fence: 1 })
    },
  )

  test('of a late joiner wait for others if no state is known', async () => {
    const { a } = linked('ab')
    await (await a.claim()).save(BYTES)
    for (const [unit, outsideMs, isLate] of [
      ['x', 3000, true],
      ['y', 2999, false],
      ['z', 9000, true],
    ] as const) {
      a.emit('rejoining', {})
      await a.pass(outsideMs)
      a.emit('memberUp', { member: a.self })
      const claim = a.claim(unit)
      expect(await outcome(a.claim())).toHaveProperty('fence')
      await a.pass(2999)
      expect((await outcome(claim)) === 'pending').toBe(isLate)
      await a.pass(1)
      expect(await outcome(claim)).toMatchObject({ fence: 1 })
    }
  })

  test('of a founder do not bring the longer wait into its next cluster', async () => {
    const { a } = linked('a')
    a.emit('clusterFounded', { returning: ['f'] })
    await a.pass(5000)
    a.change('a', { uid: uidOf('e') })
    expect(await outcome(a.claim())).toMatchObject({ fence: 1 })
  })

  test('of a new cluster wait from when its founder is up, however long that takes', async () => {
    const { a, b } = linked('ab')
    a.change('a', { status: 'joining' })
    a.emit('clusterFounded', { returning: ['f'] })
    await a.pass(60_000)
    expect(await outcome(b.claim('early'))).toBe('pending')
    a.change('a', { status: 'up' })
    a.emit('memberUp', { member: a.self })
    await a.pass(6000)
    const claim = a.claim()
    await a.pass(4999)
    expect(await outcome(claim)).toBe('pending')
    await a.pass(1)
    expect(await outcome(claim)).toMatchObject({ fence: 1 })
  })

  test('of a new cluster wait once more when a holder comes late, for its units alone', async () => {
    const { a, b } = linked('ab')
    await b.disk.add('job', markOf('f'))
    a.believe(markOf('f'), 'bf')
    a.emit('clusterFounded', {})
    await a.pass(60_000)
    a.emit('memberJoined', { member: b.self })
    const claim = a.claim()
    expect(await outcome(a.claim('other'))).toMatchObject({ fence: 1 })
    await a.pass(4999)
    a.emit('memberJoined', { member: b.self })
    expect(await outcome(claim)).toBe('pending')
    await a.pass(1)
    expect(await outcome(claim)).toMatchObject({ fence: 2 })
  })

  test('of a new cluster do not wait again for a unit that has been kept there', async () => {
    const { a, b } = linked('ab')
    a.emit('clusterFounded', { returning: [...'bf'] })
    await a.pass(60_000)
    await (await a.claim()).save(BYTES)
    a.emit('memberJoined', { member: b.self })
    expect(await outcome(b.claim())).toMatchObject({ fence: 2 })
  })

  test('of a new cluster do not wait for those that are there, under whatever name', async () => {
    const { a, b } = linked('ab')
    b.instead['look'] = json({ formerly: ['f'] })
    a.emit('clusterFounded', { returning: [...'abf'] })
    expect(await outcome(a.claim())).toMatchObject({ fence: 1 })
  })
})

test('a disk is prepared when its node first listens', () => {
  const { a } = linked('a')
  const prepare = vi.spyOn(a.disk, 'prepare')
  a.emit('listening')
  a.emit('listening')
  expect(prepare).toHaveBeenCalledOnce()
})

describe('with a quorum of voters, a save', () => {
  const authority = {
    indexQuorum: () => ({ stamp: ['history', 1, 1], isMetBy: (uids: ReadonlySet<string>) => uids.size >= 2 }),
    isOutdated: () => false,
  } as unknown as Authority

  test.each([
    ['a', 1],
    ['b', 1],
    ['ab', 'pending'],
    ['bc', 'pending'],
  ])('counts only durable index entries: full disks on %s give %s', async (full, result) => {
    const { a, all } = linked('abc', { downing: most, authority })
    let isFull = true
    for (const node of all) node.directory.stored = async () => !(isFull && full.includes(node.nodeId))
    const saved = (await a.claim()).save(BYTES)
    expect(await outcome(saved)).toBe(result)
    isFull = false
    await a.pass(SNAPSHOT_LIMITS.witnessesAgainMs)
    expect(await saved).toBe(1)
  })

  test('names the disks of a reachable quorum if they do not store its index entry', async () => {
    const { a, all } = linked('abc', { downing: most, authority })
    for (const node of all) node.directory.stored = async () => false
    const failed = (await a.claim()).save(BYTES).catch((error: Error) => error.message)
    await a.pass(60_000)
    expect(await failed).toContain('a quorum is reachable, but too few members have stored its index entry')
  })

  test('fails at once if the directory refuses its index entry', async () => {
    const { a } = linked('abc', { downing: most, authority })
    vi.spyOn(a.directory, 'put').mockImplementation(() => {
      throw new Error('full')
    })
    await expect((await a.claim()).save(BYTES)).rejects.toThrow('the directory is full')
  })
})
