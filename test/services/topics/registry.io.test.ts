import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Cluster } from '../../../src/node/skein-node.js'
import type { Offer } from '../../../src/services/topics/registry.js'
import { waitFor } from '../../support/wait.js'
import { bytesOf, ToolNodes, textOf } from './support.js'

const named = (offers: readonly Offer[]) =>
  offers
    .map(({ member }) => member.nodeId)
    .sort()
    .join()

describe('the registry', () => {
  const nodes = new ToolNodes()
  let a: Cluster
  let b: Cluster
  let c: Cluster
  beforeAll(async () => {
    const handlers = { who: () => bytesOf('?') }
    ;[a, b, c] = (await nodes.form(3, { messaging: { handlers } })) as [Cluster, Cluster, Cluster]
  })
  afterAll(() => nodes.end())

  it('lists providers on every node, and routes to one', async () => {
    const withdraw = b.registry.register('printer', { metadata: { paper: 'A4' } })
    c.registry.register('printer')
    await waitFor(() => [a, b, c].every((node) => named(node.registry.find('printer')) === 'n2,n3'))
    expect(a.registry.find('printer').find(({ member }) => member.nodeId === 'n2')?.metadata).toEqual({
      paper: 'A4',
    })
    expect(() => b.registry.register('printer')).toThrow(/withdraw it first/)
    const router = a.registry.router('printer')
    expect(
      router
        .members()
        .map(({ nodeId }) => nodeId)
        .sort(),
    ).toEqual(['n2', 'n3'])
    expect(textOf(await router.request('who', bytesOf('')))).toBe('?')
    withdraw()
    withdraw()
    await waitFor(() => named(a.registry.find('printer')) === 'n3')
    expect(router.members().map(({ nodeId }) => nodeId)).toEqual(['n3'])
    expect(a.registry.find('nothing')).toEqual([])
  })

  it('lists an unreachable provider last until its removal, and not its next incarnation', async () => {
    const heard: string[] = []
    const end = a.registry.subscribe('store', (offers) => {
      heard.push(offers.map(({ member }) => `${member.nodeId} ${member.reachability}`).join())
    })
    await waitFor(() => heard.length === 1)
    for (const node of [b, c]) node.registry.register('store')
    await waitFor(() => heard.at(-1)?.split(',').length === 2)
    const [first] = a.registry.find('store')
    const gone = first!.member.nodeId === 'n2' ? b : c
    const rest = gone === b ? c : b
    const { nodeId, uid } = gone.self
    await gone.close()
    await waitFor(() => heard.at(-1) === `${rest.self.nodeId} reachable,${nodeId} unreachable`)
    a.down(uid)
    await waitFor(() => heard.at(-1) === `${rest.self.nodeId} reachable`)
    await waitFor(() => a.directory.get(`services/${nodeId}`) === undefined)
    // Simulate a missed cleanup.
    a.directory.put(`services/${nodeId}`, { uid, entries: [['store', {}]] })
    const next = await nodes.join(nodeId, [a])
    if (gone === b) b = next
    else c = next
    await waitFor(() => a.state.members.length === 3)
    await waitFor(() => named(next.registry.find('store')) === rest.self.nodeId)
    expect(named(a.registry.find('store'))).toBe(rest.self.nodeId)
    await waitFor(() => a.directory.get(`services/${nodeId}`) === undefined)
    next.registry.register('store')
    await waitFor(() => named(a.registry.find('store')) === 'n2,n3')
    end()
    expect(heard.at(0)).toBe('')
  })

  it('rewrites a record that was deleted by mistake', async () => {
    a.registry.register('clock')
    await waitFor(() => a.directory.get('services/n1') !== undefined)
    await waitFor(() => c.directory.get('services/n1') !== undefined)
    c.directory.remove('services/n1')
    await waitFor(() => c.directory.get('services/n1')?.author === 'n1')
    expect(named(c.registry.find('clock'))).toBe('n1')
  })

  it('ignores a malformed record', async () => {
    const records = [7, null, { uid: 1, entries: [] }, { uid: a.self.uid, entries: [['x']] }, { uid: 'u' }]
    for (const record of records) {
      a.directory.put('services/stranger', record as never)
      expect(a.registry.find('x')).toEqual([])
    }
    expect(a.counters()['toolRecordsMalformed']).toBe(records.length)
  })
})
