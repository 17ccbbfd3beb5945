/** Scenarios that need a whole node, through `joinCluster` and real sockets. */
import { afterEach, describe, expect, it } from 'vitest'
import type { Membership } from '../../../src/cluster/membership.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { eventTypes, NATIVE_MISSING, Nodes, nodeIds, statuses } from '../../cluster/support.js'
import { reservePorts } from '../../support/ports.js'
import { waitFor } from '../../support/wait.js'

let nodes: Nodes

afterEach(async () => {
  await nodes?.end()
})

const SOCKETS = (['native', 'net'] as const).filter((transport) => transport === 'net' || !NATIVE_MISSING)

it('#27 the last events of a node are its own removal and its closing', async () => {
  nodes = new Nodes('memory')
  const [, second] = (await nodes.form(2)) as [Membership, Membership]
  const seen = eventTypes(second)
  await second.leave()
  await waitFor(() => seen.includes('closed'))
  expect(seen.slice(-2)).toEqual(['memberRemoved', 'closed'])
  // A late subscriber learns only how the node ended.
  const items = []
  for await (const item of second.events()) items.push(item.type)
  expect(items).toEqual(['snapshot'])
})

it('#41 a node joins only once its version is known, and then all members see it', async () => {
  nodes = new Nodes('memory')
  const first = await nodes.join({ nodeId: 'n1', appVersion: '1.0.0' })
  let provideVersion: (version: string) => void = () => {}
  const appVersion = new Promise<string>((resolve) => {
    provideVersion = resolve
  })
  const joining = nodes.join({ nodeId: 'n2', appVersion }, [first])
  // A node that knows its version starts later and joins first.
  await nodes.join({ nodeId: 'n3', appVersion: '1.0.0' }, [first])
  expect(nodeIds(first.state)).toBe('n1,n3')
  provideVersion('2.0.0-rc.1')
  const second = await joining
  await waitFor(() => statuses(first.state) === 'up,up,up')
  for (const { state } of [first, second])
    expect(state.members.map((m) => m.appVersion).sort()).toEqual(['1.0.0', '1.0.0', '2.0.0-rc.1'])
})

describe.each(SOCKETS)('over %s', (transport) => {
  it('three seeds that start at once form one cluster, and one comes back on its port', async () => {
    nodes = new Nodes(transport)
    const seeds = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`)
    const start = (i: number) =>
      nodes.join({ nodeId: `n${i}`, listen: seeds[i] as string, seeds, downing: manual() })
    const all = await Promise.all([0, 1, 2].map(start))
    await waitFor(() => all.every((node) => statuses(node.state) === 'up,up,up'))
    const [, , old] = all as [Membership, Membership, Membership]
    await old.close()
    const again = await start(2)
    const now = [...all.slice(0, 2), again]
    await waitFor(() => now.every((node) => statuses(node.state) === 'up,up,up'))
    expect(again.self.uid > old.self.uid).toBe(true)
    for (const { state } of now) expect(state.members.map((m) => m.uid)).toContain(again.self.uid)
  })
})

describe.each(SOCKETS)('#56 large messages over %s', (transport) => {
  it('make no member unreachable', async () => {
    nodes = new Nodes(transport)
    const all = (await nodes.form(3, { heartbeat: { intervalMs: 200 } })) as [
      Membership,
      Membership,
      Membership,
    ]
    const seen = all.map(eventTypes)
    const [a, b, c] = all
    for (const node of [b, c]) node.handle('bulk', (bytes) => Uint8Array.of(bytes.length % 251))
    const bytes = new Uint8Array(4 << 20)
    for (let round = 0; round < 6; round++) {
      const answers = [b, c].flatMap((to) =>
        [1, 2, 3].map(() => a.request(to.self, 'bulk', bytes, { timeoutMs: 60_000 })),
      )
      for (const answer of await Promise.all(answers)) expect(answer[0]).toBe(bytes.length % 251)
    }
    expect(seen.flat().filter((type) => type === 'unreachable' || type === 'linkDegraded')).toEqual([])
  })
})

it('#87 a quarantined member gets no answer and gives none, however often it is asked', async () => {
  nodes = new Nodes('memory')
  const [a, b, c] = (await nodes.form(3, { downing: manual(), rejoin: false })) as [
    Membership,
    Membership,
    Membership,
  ]
  let handled = 0
  for (const node of [a, b]) {
    node.handle('ask', () => {
      handled += 1
      return new Uint8Array(1)
    })
  }
  await a.request('n2', 'ask', new Uint8Array(1))
  a.quarantine('n2')
  for (let i = 0; i < 4; i++) {
    const error = await a.request('n2', 'ask', new Uint8Array(1)).catch((reason) => reason)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_QUARANTINED' })
  }
  expect(handled).toBe(1)
  expect(await b.closed).toMatchObject({ reason: 'quarantined' })
  for (const { state } of [a, c]) expect(nodeIds(state)).toBe('n1,n2,n3')
})
