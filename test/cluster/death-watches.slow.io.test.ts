import { afterEach, expect, it } from 'vitest'
import type { Membership } from '../../src/cluster/membership.js'
import { manual } from '../../src/membership/downing/strategies/manual.js'
import { DetectionWorld } from './detection/world.js'
import { Nodes } from './support.js'

let nodes: Nodes

afterEach(async () => {
  await nodes?.end()
})

async function three(): Promise<[Membership, Membership, Membership]> {
  nodes = new Nodes('memory')
  return (await nodes.form(3, { downing: manual() })) as [Membership, Membership, Membership]
}

it('a watch reports the cause of termination', async () => {
  const [a, b, c] = await three()
  const [leaving, downed] = [a.watch('n2'), a.watch(c.self)]
  const { uid, nodeId, address } = b.self
  await b.leave()
  // The member announces its exit before it is removed.
  expect(await leaving.terminated).toEqual({ node: { uid, nodeId, address }, cause: 'ended' })
  a.down(c.self)
  expect(await downed.terminated).toMatchObject({ node: { nodeId: 'n3' }, cause: 'downed' })
})

it('watches of one node have independent timeouts and cancellation', async () => {
  const [a, , c] = await three()
  const watch = (failAfterMs?: number) => a.watch('n3', { failAfterMs })
  const [first, patient, hasty] = [watch(), watch(600_000), watch(1000)]
  first.unwatch()
  first.unwatch()
  expect(await first.terminated).toBeUndefined()
  const quarantined = new Promise((done) => a.once('quarantined', done))
  await c.close()
  const cause = 'failed'
  expect(await hasty.terminated).toMatchObject({ cause })
  // The first timeout ends all watches of the node.
  expect(await patient.terminated).toMatchObject({ cause })
  await quarantined
  expect(a.state.quarantined).toMatchObject([{ nodeId: 'n3', reason: 'deathWatch' }])
  expect(a.state.members).toHaveLength(3)
})

it('cancelling the watch with the shortest timeout restores the longer one', async () => {
  const world = new DetectionWorld()
  const [a, , c] = (await world.form(3, { downing: manual() })) as [Membership, Membership, Membership]
  const watch = (failAfterMs: number) => a.watch(c.self, { failAfterMs })
  const [patient, hasty] = [watch(60_000), watch(1000)]
  hasty.unwatch()
  const { address } = c.self
  world.network.pause(address)
  while (a.state.unreachable.length === 0) await world.run(250)
  await world.run(55_000)
  expect(a.state.quarantined).toEqual([])
  await world.run(10_000)
  expect(await patient.terminated).toMatchObject({ cause: 'failed' })
  world.network.resume(address)
  await world.end()
})

it('resolves with undefined when the watching node closes', async () => {
  const [a] = await three()
  const watch = a.watch('n2')
  await a.close()
  expect(await watch.terminated).toBeUndefined()
  watch.unwatch()
  expect(() => a.watch('n2')).toThrowError(expect.objectContaining({ code: 'ERR_SKEIN_CLOSED' }))
})

it('requires another member and a valid timeout', async () => {
  const [a] = await three()
  const refused = (code: string, path?: string) =>
    expect.objectContaining(path === undefined ? { code } : { code, path })
  expect(() => a.watch('n9')).toThrowError(refused('ERR_SKEIN_NOT_MEMBER'))
  expect(() => a.watch('n1')).toThrowError(refused('ERR_SKEIN_INVALID_OPTION', 'node'))
  expect(() => a.quarantine(a.self)).toThrowError(refused('ERR_SKEIN_INVALID_OPTION', 'node'))
  for (const failAfterMs of [999, 3_600_001, 1000.5, Number.NaN])
    expect(() => a.watch('n2', { failAfterMs })).toThrowError(
      refused('ERR_SKEIN_INVALID_OPTION', 'failAfterMs'),
    )
  expect(a.state.members).toHaveLength(3)
})
