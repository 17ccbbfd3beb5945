/** The live directories of 140 scripted members, in virtual time. The first member is the hub. */
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import { createRandom } from '../../../src/base/time/random.js'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { LiveDirectory } from '../../../src/services/directory/live-directory.js'
import { UnitMessages } from '../../../src/services/units/delivery/unit-proxy.js'
import { LOCATIONS_TOPIC, serveShardLocations } from '../../../src/services/units/sharding/shard-locations.js'
import { ScriptedNode } from '../units/scripted-node.js'
import { memberOf } from './staged-node.js'

const KEY = 'unit/carts#0'

function largeCluster() {
  const [clock, random] = [new VirtualClock(), createRandom(1)]
  const members = Array.from({ length: 140 }, (_, i) => memberOf(i + 1))
  const network = { drops: (_from: number, _to: number) => false }
  const nodes = members.map((member) => {
    const cluster = new ScriptedNode(members, member.nodeId)
    const runtime = { ...cluster.runtime, clock, random }
    return { cluster, runtime, directory: new LiveDirectory(runtime, member, undefined) }
  })
  for (const [from, { cluster, directory }] of nodes.entries()) {
    directory.hubOf = () => members[0]!.uid
    cluster.send.mockImplementation(({ uid }, topic, bytes) => {
      const to = members.findIndex((member) => member.uid === uid)
      if (!network.drops(from, to))
        clock.schedule(2, () => nodes[to]!.cluster.deliver(topic, Buffer.from(bytes), cluster.self))
      return true
    })
    cluster.emit('listening')
    cluster.emit('memberUp', { member: cluster.self })
  }
  clock.runFor(6000)
  nodes[0]!.directory.put('shards/carts', 1)
  clock.runFor(70_000)
  const { nodeId, uid } = members[5]!
  /** Starts a unit while the hub's messages to some members are lost. */
  const start = (misses: (index: number) => boolean) => {
    network.drops = (from, to) => from === 0 && misses(to)
    nodes[5]!.directory.put(KEY, { nodeId, uid })
    clock.runFor(100)
  }
  return { clock, network, nodes, start, owner: uid }
}

it.each([
  { link: 'works again', withinMs: 10 },
  { link: 'stays down', withinMs: 1010 },
])(
  'a waiting call finds its owner within $withinMs ms if the link to the hub $link',
  ({ link, withinMs }) => {
    const { clock, network, nodes, start, owner } = largeCluster()
    const { cluster, runtime, directory } = nodes[7]!
    start((index) => index === 7)
    if (link === 'works again') network.drops = () => false
    new UnitMessages(runtime, directory).shard('carts#0')('cart').send('item')
    expect(cluster.calls).toEqual([])
    clock.runFor(withinMs)
    expect(cluster.calls).toMatchObject([{ uid: owner }])
    cluster.send.mockClear()
    clock.runFor(5000)
    expect(cluster.send).not.toHaveBeenCalled()
  },
)

it('a call that the former owner declines finds the new one', async () => {
  const { clock, network, nodes, start, owner } = largeCluster()
  const { cluster, runtime, directory } = nodes[7]!
  const { nodeId, uid } = nodes[6]!.cluster.self
  nodes[6]!.directory.put(KEY, { nodeId, uid })
  clock.runFor(1000)
  start((index) => index === 7)
  network.drops = () => false
  new UnitMessages(runtime, directory).shard('carts#0')('cart').send('item')
  cluster.calls[0]!.fail(new SkeinError('ERR_SKEIN_NO_HANDLER', 'the shard has moved'))
  await setImmediate()
  clock.runFor(10)
  expect(cluster.calls).toMatchObject([{ uid }, { uid: owner }])
})

it("a client's request for locations repairs a missed record", () => {
  const { clock, network, nodes, start } = largeCluster()
  const { cluster, directory } = nodes[7]!
  serveShardLocations(cluster, directory)
  start((index) => index === 7)
  network.drops = () => false
  cluster.deliver(LOCATIONS_TOPIC, Buffer.from('carts'), memberOf(999))
  clock.runFor(10)
  expect(directory.get(KEY)).toBeDefined()
})

it('members compare at once if the hub stalls during a broadcast', () => {
  const { clock, nodes, start } = largeCluster()
  start((index) => index > 100)
  for (const { cluster } of nodes.slice(1)) {
    cluster.change('n1', { reachability: 'stalled' })
    cluster.emit('stalled')
  }
  clock.runFor(3000)
  expect(nodes.filter(({ directory }) => directory.get(KEY) === undefined).length).toBe(0)
})
