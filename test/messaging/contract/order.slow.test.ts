/** Order holds for each sender and handler on every path, at any size, while connections are cut. */
import { expect, onTestFinished, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { dispatch, message, on } from '../../../src/node/index.js'
import { TEST_SEED } from '../../support/seed.js'
import { testCluster } from '../../support/test-cluster.js'

const LIMIT = MESSAGING_LIMITS.largeMessageBytes
/** The envelopes of the paths differ, so several lengths lie just below the limit. */
const LENGTHS = [0, 0, 0, 0, 100, LIMIT - 100, LIMIT - 50, LIMIT - 25, LIMIT, 4 * LIMIT]
type Note = readonly [line: string, number: number, padding: string]
const [direct, routed, published, toEntity] = ['direct', 'routed', 'published', 'entity'].map((topic) =>
  message<Note>(topic),
)

test.each([0, 1, 2, 3])('sends, routers, topics and entities keep their order (%i)', async (round) => {
  const seed = TEST_SEED + round
  const random = createRandom(seed)
  const pick = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)]!
  const cluster = await testCluster(3, { seed })
  onTestFinished(() => cluster.close())
  const [a, b, c] = cluster.nodes
  const [sent, seen] = [new Map<string, number[]>(), new Map<string, number[]>()]
  const add = (map: typeof sent, line: string, number: number) =>
    void map.set(line, [...(map.get(line) ?? []), number])
  const note = ([line, number]: Note) => add(seen, line, number)
  for (const type of [direct!, routed!]) c.handle(type, note)
  c.registry.register('notes')
  c.topic(published!).subscribe(note)
  c.sharded('notes', { shards: 2, factory: () => ({ handle: dispatch(on(toEntity!, note)) }) })
  await cluster.advance(5000)
  const ways: [string, (note: Note) => unknown][] = []
  for (const [name, node] of Object.entries({ a, b })) {
    const router = node.registry.router('notes')
    const entities = await cluster.advanceUntil(node.shardedProxy('notes'))
    ways.push(
      [`${name} sends`, (note) => node.send(pick([c.self.nodeId, c.self.uid, c.self]), direct!, note)],
      [`${name} routes`, (note) => router.send(routed!, note, { key: 'k' })],
      [`${name} publishes`, (note) => node.topic(published!).publish(note)],
    )
    for (const id of ['1', '2', '3']) {
      await cluster.advanceUntil(entities.entity(id).request(toEntity!, ['start', 0, '']))
      ways.push([`${name} to ${id}`, (note) => entities.entity(id).send(toEntity!, note)])
    }
  }
  seen.clear()
  const ends = [a.self.address, c.self.address] as const
  cluster.network.setLatency('any', 'any', { minMs: 0.1, maxMs: 5 })
  for (let number = 0; number < 500; number += 1) {
    const [line, send] = pick(ways)
    add(sent, line, number)
    send([line, number, 'x'.repeat(pick(LENGTHS))])
    if (random() < 0.2) await cluster.advance(pick([1, 5, 100]))
    if (random() < 0.02) cluster.network.reset(pick([a, b]).self.address, c.self.address)
    // The third member relays the lanes meanwhile.
    if (number === 200) cluster.network.cut(...ends)
    if (number === 400) cluster.network.heal(...ends)
  }
  await cluster.advanceUntil(() => [...seen.values()].flat().length >= 500)
  expect(seen).toEqual(sent)
})
