/** Lookups and notifications of the service registry. */
import { expect, it, vi } from 'vitest'
import { memberOf } from '../directory/staged-node.js'
import { stagedServices } from './staged-services.js'

function staged() {
  const node = stagedServices('services/')
  const { registry } = node.tools
  const found = () => registry.find('s').map(({ member }) => member.nodeId)
  return { ...node, registry, found }
}

it('unregistering affects only its own registration', () => {
  const { registry, found, says } = staged()
  says(2, { s: {} })
  const withdraw = registry.register('s')
  withdraw()
  registry.register('s')
  withdraw()
  expect(found()).toEqual(['n1', 'n2'])
})

it('ready providers come first, and the list is cached until a change', () => {
  const { registry, found, says, cluster } = staged()
  cluster.setState({
    members: [
      memberOf(2, { status: 'leaving' }),
      memberOf(3, { reachability: 'stalled' }),
      memberOf(4, { status: 'joining' }),
      memberOf(5, { status: 'weaklyUp' }),
      memberOf(6),
    ],
  })
  for (const number of [2, 3, 4, 5, 6]) says(number, { s: {} })
  expect(found()).toEqual(['n5', 'n6', 'n2', 'n3', 'n4'])
  expect(registry.find('s')).toBe(registry.find('s'))
})

it.each([
  'memberJoined',
  'memberWeaklyUp',
  'memberUp',
  'memberLeft',
  'memberExited',
  'memberDowned',
  'memberRemoved',
  'metadataChanged',
  'unreachable',
  'reachable',
  'stalled',
  'recovered',
  'rejoining',
])('a subscriber is notified after %s', (type) => {
  const { registry, says, cluster, clock } = staged()
  const listener = vi.fn()
  const before = cluster.listenerCount(type)
  says(2, { s: {} })
  registry.subscribe('other', () => {})
  registry.subscribe('s', listener)
  clock.runFor(0)
  const member = memberOf(2, { metadataVersion: 1 })
  cluster.setState({ members: [member] })
  cluster.emit(type, { member, uid: cluster.self.uid })
  clock.runFor(0)
  expect(listener).toHaveBeenLastCalledWith([{ member, metadata: {} }])
  expect(cluster.listenerCount(type)).toBe(before + 1)
})

it.each([true, false])(
  'a subscriber gets one call per turn with changes, and none after unsubscribing (pending: %s)',
  (wereDue) => {
    const { registry, says, clock } = staged()
    const heard: number[] = []
    const end = registry.subscribe('s', (offers) => heard.push(offers.length))
    for (const entries of [{}, { s: {} }, { s: {}, other: {} }]) {
      for (const number of [2, 3]) says(number, entries)
      clock.runFor(0)
    }
    if (wereDue) for (const number of [2, 3]) says(number, { s: { is: 'new' } })
    end()
    says(2, {})
    clock.runFor(0)
    expect(heard).toEqual([0, 2])
  },
)

it('a router follows offers and members, and keeps a member that is the same', () => {
  const { registry, says, cluster } = staged()
  const router = registry.router('s')
  says(2, { s: {} })
  const [first] = router.members()
  says(3, { s: {} })
  expect([router.members().length, router.members()[0] === first]).toEqual([2, true])
  cluster.setState({ members: [memberOf(3)] })
  expect(router.members()).toMatchObject([{ nodeId: 'n3', roles: ['s'] }])
})

it('malformed metadata and group lists share one counter', () => {
  const { tools, says, directory, found } = staged()
  expect(tools.counters()).toEqual({})
  says(2, { a: null, b: [], c: 'text', s: { sound: 'x', wrong: 1 } })
  expect([found(), tools.counters()]).toEqual([[], { toolRecordsMalformed: 4 }])
  const groups = { a: 'g', b: [], c: ['g', 1], d: Array(65).fill('g'), t: Array(64).fill('g') }
  directory.put('topics/n2', { uid: memberOf(2).uid, entries: Object.entries(groups) })
  expect([tools.topic('t').members(), tools.counters()]).toEqual([[memberOf(2)], { toolRecordsMalformed: 8 }])
  expect(tools.registry).toBe(tools.registry)
})

it('names, listeners and bytes are checked', () => {
  const { tools, registry } = staged()
  const topic = tools.topic('t')
  for (const name of ['', 'x'.repeat(256)]) {
    expect(() => registry.register(name)).toThrow('option key')
    expect(() => registry.subscribe(name, () => {})).toThrow('option key')
    expect(() => tools.topic(name)).toThrow('option name')
    expect(() => topic.subscribe(() => {}, { group: name })).toThrow('option group')
  }
  expect(() => registry.subscribe('s', 1 as never)).toThrow('option listener')
  expect(() => topic.subscribe(1 as never)).toThrow('option handler')
  expect(() => topic.publish(7 as never)).toThrow('published to "t"')
})
