/** P2: who keeps an index entry current, and how long a leaver waits for that. */
import { describe, expect, test, vi } from 'vitest'
import { failure, gate, outcome } from '../units/scripted-node.js'
import { BYTES, type LinkedNode, linked, markOf } from './backends.js'

const FULL = failure('ERR_SKEIN_STORAGE')
const LATE = failure('ERR_SKEIN_TIMEOUT')
const REFUSED = failure('ERR_SKEIN_REMOTE_ERROR')

function round(node: LinkedNode): Promise<void> {
  node.emit('reachable', { members: [] })
  return node.pass(1000)
}

/** `a` has saved while its own disk refused. */
async function savedElsewhere(nodeIds: string) {
  const nodes = linked(nodeIds)
  const { a, all } = nodes
  const claim = await a.claim()
  vi.spyOn(a.disk, 'write').mockRejectedValue(FULL)
  await claim.save(BYTES)
  const indexed = () => a.store.holders!('job')!
  const holders = all.filter(({ nodeId }) => indexed().includes(nodeId))
  for (const { heard } of all) heard.length = 0
  return { ...nodes, claim, indexed, holders }
}

describe('a writer without a copy', () => {
  test.each(['works', 'cannot read', 'cannot list'])('replaces a holder while its disk %s', async (what) => {
    const { a, holders, indexed } = await savedElsewhere('abcde')
    if (what === 'cannot read') a.disk.fault = 'broken'
    if (what === 'cannot list') vi.spyOn(a.disk, 'units').mockRejectedValue(FULL)
    a.change(holders[0]!.nodeId, { status: 'leaving' })
    await round(a)
    expect([indexed().join(''), a.warnings.length]).toEqual(['bcde', what === 'cannot list' ? 1 : 0])
  })

  test('does not ask its own disk for the changes that a holder lacks', async () => {
    const { a, claim, holders, all } = await savedElsewhere('abcd')
    holders[0]!.instead['keep'] = REFUSED
    await claim.save(BYTES)
    vi.spyOn(a.disk, 'recordSince').mockRejectedValue(FULL)
    await round(a)
    const versions = all.slice(1).map(({ disk }) => disk.records.get('job')!.snapshots[0]!.version)
    expect(versions).toEqual([2, 2, 2])
  })

  test('lists the unit as at risk when it leaves, while too few others have it', async () => {
    const { a, all, holders } = await savedElsewhere('abcd')
    vi.spyOn(a.disk, 'units').mockResolvedValue([])
    for (const { disk } of holders.slice(1)) disk.records.clear()
    for (const node of all) node.instead['copy'] = LATE
    expect(await outcome(a.store.handOver())).toBe('pending')
    expect(a.shutdown.outcomeOf({ reason: 'left', detail: '' }).unitsAtRisk).toEqual(['job'])
  })

  test('maintains the entry of a first save that no quorum has confirmed', async () => {
    const { a, all } = linked('abcde', { downing: { isEnough: () => false } })
    const claim = await a.claim()
    vi.spyOn(a.disk, 'write').mockRejectedValue(FULL)
    for (const node of all) node.instead['holders'] = LATE
    const saved = claim.save(BYTES).catch(({ code }) => code)
    await a.pass(12_000)
    expect(await saved).toBe('ERR_SKEIN_STORAGE')
    a.change(a.store.holders!('job')![0]!, { status: 'leaving' })
    await round(a)
    expect(a.store.holders!('job')).toEqual(['b', 'c', 'd', 'e'])
  })

  test('asks only the holders among many members', async () => {
    const { a, all, holders } = await savedElsewhere('abcdefghijkl')
    await round(a)
    expect(all.filter(({ heard }) => heard.length > 0)).toEqual(holders)
  })

  test('asks nobody once a later owner has written the entry', async () => {
    const { a, b, all } = await savedElsewhere('abcd')
    vi.spyOn(a.disk, 'units').mockResolvedValue([])
    a.believe(markOf(b.nodeId, 9), 'bcd')
    await round(a)
    expect(all.flatMap(({ heard }) => heard)).toEqual([])
  })
})

test('a writer copies nothing while only its own disk has yet to store a save', async () => {
  const { a, all } = linked('abcd')
  const claim = await a.claim()
  await claim.save(BYTES)
  vi.spyOn(a.disk, 'write').mockReturnValueOnce(gate<undefined>().passed)
  await outcome(claim.save(BYTES))
  a.emit('memberUp', { member: a.self })
  await a.pass(1)
  expect(all.flatMap(({ heard }) => heard)).not.toContain('copy')
})

test('a writer does not vouch for a snapshot that an acknowledged save has replaced', async () => {
  const { a, b, c } = linked('abc')
  const claim = await a.claim()
  await claim.save(BYTES)
  const older = a.disk.records.get('job')!
  c.instead['keep'] = REFUSED
  await claim.save(BYTES)
  a.disk.records.set('job', older)
  b.disk.records.clear()
  await round(a)
  expect(b.disk.records.size).toBe(0)
})

describe('a leaver whose snapshot the member a has written', () => {
  type Arrange = (nodes: ReturnType<typeof linked>) => unknown
  test.each<[string, string, Arrange, string | undefined]>([
    ['names only the leaver', 'b', () => {}, 'pending'],
    ['names a member that takes the copy', 'bc', () => {}, undefined],
    [
      'names a member that refuses it',
      'bc',
      ({ c }) => Object.assign(c.instead, { copy: REFUSED }),
      'pending',
    ],
    ['is of an earlier claim', 'b', ({ b }) => b.disk.add('job', markOf('a', 2)), undefined],
    [
      'names only another leaver',
      'c',
      ({ b, c }) => [b.change('c', { status: 'leaving' }), c.disk.add('job', markOf('a'))],
      undefined,
    ],
    [
      'names only the leaver, and all leave',
      'b',
      ({ b, all }) => all.map(({ nodeId }) => b.change(nodeId, { status: 'leaving' })),
      undefined,
    ],
  ])('with an entry that %s', async (_, at, arrange, result) => {
    const nodes = linked('abcd')
    const { b, all } = nodes
    for (const node of all) node.believe(markOf('a'), at)
    await b.disk.add('job', markOf('a'))
    await arrange(nodes)
    expect(await outcome(b.store.handOver())).toBe(result)
  })
})
