/** Application data that spreads by gossip: metadata and broadcasts. */
import { afterEach, describe, expect, it } from 'vitest'
import type { Membership } from '../../src/cluster/membership.js'
import { CORE_LIMITS } from '../../src/membership/model/limits.js'
import { waitFor } from '../support/wait.js'
import { eventTypes, Nodes } from './support.js'

let nodes: Nodes

afterEach(async () => {
  await nodes?.end()
})

const keys = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, '']))

describe('metadata', () => {
  it('reaches all members, initially and after each change', async () => {
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2, { metadata: { zone: 'north', load: '0' } })) as [
      Membership,
      Membership,
    ]
    const seen = (at: Membership) => at.state.members.find((m) => m.uid === b.self.uid)
    await waitFor(() => seen(a)?.metadata['zone'] === 'north')
    const before = seen(a)?.metadataVersion ?? 0
    const heard = eventTypes(a)
    b.setMetadata({ load: '7' })
    // The change is visible locally at once, and on other members soon.
    expect(b.self.metadata).toEqual({ load: '7' })
    await waitFor(() => seen(a)?.metadata['load'] === '7')
    expect(seen(a)?.metadata).toEqual({ load: '7' })
    expect(seen(a)?.metadataVersion).toBeGreaterThan(before)
    expect(heard).toContain('metadataChanged')
    b.setMetadata({})
    await waitFor(() => Object.keys(seen(a)?.metadata ?? { x: 1 }).length === 0)
  })

  it.each<[string, unknown, unknown]>([
    ['32 pairs', keys(CORE_LIMITS.metadataPairsMax), keys(CORE_LIMITS.metadataPairsMax + 1)],
    [
      '1 KiB in all',
      { a: 'x'.repeat(255), b: 'x'.repeat(255), c: 'x'.repeat(255), d: 'x'.repeat(255) },
      { a: 'x'.repeat(255), b: 'x'.repeat(255), c: 'x'.repeat(255), d: 'x'.repeat(255), e: 'x' },
    ],
    ['keys of 64 bytes', { ['k'.repeat(64)]: '1' }, { ['k'.repeat(65)]: '1' }],
    ['keys that are not empty', { k: '' }, { '': 'v' }],
    ['values of 255 bytes', { k: 'é'.repeat(127) }, { k: 'é'.repeat(128) }],
    ['texts', { k: '5' }, { k: 5 }],
    ['an object', {}, ['k', 'v']],
    ['something', {}, undefined],
    ['names that mean something to JavaScript', JSON.parse('{"__proto__":"x","constructor":"y"}'), null],
  ])('takes %s and no more', async (_, good, bad) => {
    nodes = new Nodes('memory')
    const node = await nodes.join()
    node.setMetadata(good as Record<string, string>)
    expect(Object.entries(node.self.metadata).sort()).toEqual(Object.entries(good as object).sort())
    const before = node.self
    expect(() => node.setMetadata(bad as Record<string, string>)).toThrowError(
      expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' }),
    )
    expect(node.self).toBe(before)
  })
})

describe('broadcasts', () => {
  it('reach all members including the sender, and copy their bytes', async () => {
    nodes = new Nodes('memory')
    const all = (await nodes.form(3)) as [Membership, Membership, Membership]
    const heard: string[] = []
    for (const node of all)
      node.on('broadcast', ({ from, name, bytes }) => heard.push(`${from.nodeId} ${name} ${bytes.join()}`))
    const bytes = Uint8Array.of(1, 2)
    all[1].broadcast('cache.clear', bytes)
    bytes.fill(9)
    await waitFor(() => heard.length === 3)
    expect(heard).toEqual(Array(3).fill('n2 cache.clear 1,2'))
  })

  it('are rate-limited, with the retry delay in the error', async () => {
    nodes = new Nodes('memory')
    const node = await nodes.join()
    const heard: number[] = []
    node.on('broadcast', ({ bytes }) => heard.push(bytes.length))
    for (let i = 0; i < CORE_LIMITS.broadcastsMax; i++) node.broadcast('n', new Uint8Array(i))
    expect(() => node.broadcast('n', new Uint8Array(99))).toThrowError(
      expect.objectContaining({
        code: 'ERR_SKEIN_BROADCASTS_FULL',
        retryable: true,
        message: expect.stringMatching(/nothing was sent. Retry in \d+ ms/),
      }),
    )
    expect(heard).toEqual(Array.from({ length: CORE_LIMITS.broadcastsMax }, (_, i) => i))
  })

  it.each<[string, unknown, unknown, string]>([
    ['a name', '', new Uint8Array(0), 'name'],
    ['a name of at most 64 bytes', 'n'.repeat(65), new Uint8Array(0), 'name'],
    ['a text as name', 5, new Uint8Array(0), 'name'],
    ['bytes or a text', 'n', 5, 'bytes'],
    ['at most 512 bytes', 'n', new Uint8Array(513), 'bytes'],
  ])('need %s', async (_, name, bytes, path) => {
    nodes = new Nodes('memory')
    const node = await nodes.join()
    const heard = eventTypes(node)
    expect(() => node.broadcast(name as string, bytes as Uint8Array)).toThrowError(
      expect.objectContaining({ path }),
    )
    node.broadcast('n'.repeat(64), new Uint8Array(512))
    await waitFor(() => heard.includes('broadcast'))
    expect(heard.filter((type) => type === 'broadcast')).toHaveLength(1)
  })

  it('and metadata are refused on a closed node', async () => {
    nodes = new Nodes('memory')
    const node = await nodes.join()
    await node.close()
    const closed = expect.objectContaining({ code: 'ERR_SKEIN_CLOSED' })
    expect(() => node.broadcast('n', new Uint8Array(0))).toThrowError(closed)
    expect(() => node.setMetadata({})).toThrowError(closed)
  })
})
