/** Session messages and publications that are sent just before `leave()`, in virtual time. */
import { expect, it } from 'vitest'
import { testCluster } from '../../support/test-cluster.js'

it.each([undefined, 'outbox'])(
  'delivers more than a send window before leaving (durable: %s)',
  async (durable) => {
    await using test = await testCluster(2, { dataDir: 'data' })
    const [receiver, sender] = test.nodes
    const handled: number[] = []
    receiver.handle('t', async (_bytes, { session }) => {
      await test.sleep(20)
      handled.push(session!.sequence)
    })
    const lost: unknown[] = []
    const session = await sender.session(receiver.self, { durable, onUndelivered: (one) => lost.push(one) })
    for (let i = 0; i < 150; i++) session.send('t', new Uint8Array(20_000))
    await test.advanceUntil(sender.leave())
    expect(handled).toEqual(Array.from({ length: 150 }, (_, i) => i + 1))
    expect(lost).toHaveLength(0)
  },
)

it('does not wait for an absent receiver, and reports its messages', async () => {
  await using test = await testCluster(2)
  const [, sender] = test.nodes
  const lost: string[] = []
  const session = await sender.session('absent', { onUndelivered: ({ reason }) => lost.push(reason) })
  session.send('t', 'x')
  await test.advanceUntil(Promise.all([sender.leave(), sender.closed]), { timeoutMs: 1000 })
  expect(lost).toEqual(['closed'])
})

it('stops waiting for a receiver that is removed meanwhile', async () => {
  await using test = await testCluster(3)
  const [, receiver, sender] = test.nodes
  receiver.handle('t', () => new Promise<void>(() => {}))
  const session = await sender.session(receiver.self)
  session.send('t', 'x')
  const left = sender.leave()
  await test.advance(1000)
  expect(sender.self.status).not.toBe('removed')
  await test.advanceUntil(Promise.all([left, receiver.shutdown({ timeoutMs: 5000 })]), { timeoutMs: 6000 })
  expect(await sender.closed).toMatchObject({ reason: 'left' })
})

it('delivers publications to plain and grouped subscribers before leaving', async () => {
  await using test = await testCluster(3)
  const [first, second, publisher] = test.nodes
  const counts = { plain: 0, grouped: 0 }
  first.topic('t').subscribe(() => counts.plain++)
  second.topic('t').subscribe(() => counts.grouped++, { group: 'workers' })
  const topic = publisher.topic('t')
  await test.advanceUntil(() => topic.members().length === 2)
  for (let i = 0; i < 2000; i++) topic.publish(new Uint8Array(1000))
  await test.advanceUntil(publisher.leave())
  expect(counts).toEqual({ plain: 2000, grouped: 2000 })
})
