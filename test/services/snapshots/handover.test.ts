/** H2 to H4: how saves and repairs keep out of the way of a handover. */
import { describe, expect, test, vi } from 'vitest'
import type { Authority } from '../../../src/services/authority/authority.js'
import { json } from '../../../src/services/snapshots/replication/replica-server.js'
import { ScriptedLeases } from '../units/scripted-leases.js'
import { gate, outcome, ScriptedNode, settled } from '../units/scripted-node.js'
import { BYTES, type LinkedNode, linked, markOf } from './backends.js'

const UNITS = ['one', 'two', 'three']

/** All members vote, and a quorum needs each of them. */
function voters(nodeIds: string): Authority {
  const isMetBy = (uids: ReadonlySet<string>) => uids.size === nodeIds.length
  const quorum = { stamp: { history: 'first', term: 1, version: 1 }, isMetBy }
  const authority = new ScriptedLeases(new ScriptedNode(nodeIds, 'a'))
  vi.spyOn(authority, 'indexQuorum').mockReturnValue(quorum)
  vi.spyOn(authority, 'isOutdated').mockReturnValue(false)
  return authority
}

test('a request that a voter refuses is repeated after 4 ms, and then less often', async () => {
  const { a, b } = linked('ab', { authority: voters('ab') })
  b.instead['look'] = json(false)
  const claim = a.claim()
  await settled()
  for (const ms of [4, 8, 16, 32, 64, 128, 200, 200]) {
    expect(a.waitMs).toBe(ms)
    await a.pass(ms)
  }
  b.instead = {}
  await a.pass(200)
  expect(await outcome(claim)).toMatchObject({ fence: 1 })
})

/** Node `a` has saved all units among `before`. Then the members change to `after`. */
async function savedAmong(before: string, after: string) {
  const nodes = linked('abcd')
  const { a } = nodes
  const { members } = a
  const setMembers = (nodeIds: string) => {
    a.members = members.filter(({ nodeId }) => nodeIds.includes(nodeId))
  }
  setMembers(before)
  const claims = await Promise.all(UNITS.map((unit) => a.claim(unit)))
  const saveAll = async () => {
    await Promise.all(claims.map((claim) => claim.save(BYTES)))
    await settled()
    return UNITS.map((unit) => a.store.holders!(unit)!.join(''))
  }
  await saveAll()
  setMembers(after)
  return { ...nodes, saveAll }
}

describe('a new holder', () => {
  test('gets one unit at a time, and the others keep their holders', async () => {
    const { saveAll } = await savedAmong('ab', 'abc')
    expect(await saveAll()).toEqual(['ab', 'ab', 'ab'])
    expect(await saveAll()).toEqual(['abc', 'ab', 'ab'])
    expect(await saveAll()).toEqual(['abc', 'abc', 'ab'])
    expect(await saveAll()).toEqual(['abc', 'abc', 'abc'])
  })

  test('delays no save while it takes its first copy', async () => {
    const { saveAll, c } = await savedAmong('ab', 'abc')
    const slow = gate<undefined>()
    const write = c.disk.write.bind(c.disk)
    const writes = vi
      .spyOn(c.disk, 'write')
      .mockImplementation((...all) => slow.passed.then(() => write(...all)))
    for (let saves = 0; saves < 3; saves++) expect(await saveAll()).toEqual(['ab', 'ab', 'ab'])
    expect(writes).toHaveBeenCalledOnce()
    slow.open(undefined)
    await settled()
    expect((await saveAll())[0]).toBe('abc')
  })

  test.each([
    ['the second copy', 'a', 'ab'],
    ['a lost holder', 'abc', 'abd'],
  ])('gets all units at once for %s', async (_what, before, after) => {
    expect(await (await savedAmong(before, after)).saveAll()).toEqual([after, after, after])
  })
})

function round(node: LinkedNode): Promise<void> {
  node.emit('reachable', { members: [] })
  return node.pass(1000)
}

describe('a repair', () => {
  /** Node `b` takes each copy only when `slow` opens. */
  async function copying() {
    const nodes = linked('ab')
    const { a, b } = nodes
    for (const unit of UNITS) await a.disk.add(unit, markOf('a'))
    const slow = gate<undefined>()
    const add = b.disk.add.bind(b.disk)
    const copies = vi.spyOn(b.disk, 'add').mockImplementation((...all) => slow.passed.then(() => add(...all)))
    await round(a)
    return { ...nodes, slow, copies }
  }

  test('copies one unit at a time', async () => {
    const { slow, copies, having } = await copying()
    expect(copies).toHaveBeenCalledTimes(1)
    slow.open(undefined)
    await settled()
    expect(UNITS.map(having)).toEqual(['ab', 'ab', 'ab'])
  })

  test('ends early for the round of a leaver, which copies the rest at once', async () => {
    const { a, slow, copies } = await copying()
    void a.store.handOver()
    await settled()
    copies.mockImplementation(() => new Promise(() => {}))
    slow.open(undefined)
    await settled()
    expect(copies).toHaveBeenCalledTimes(3)
  })

  test.each([
    [{}, false],
    [{ status: 'leaving' }, true],
    [{ reachability: 'unreachable' }, true],
  ] as const)('with a writer that is %o asks about the unit: %s', async (change, asks) => {
    const { a, b, c } = linked('abc', { authority: voters('abc') })
    await (await a.claim()).save(BYTES)
    b.change('a', change)
    await round(b)
    expect(c.heard.includes('newest')).toBe(asks)
  })
})
