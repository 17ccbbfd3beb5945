/** The bound on the alarms of one name that run at once. */
import { expect, it } from 'vitest'
import type { Sharded } from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'

const dueSoon = {
  shards: 4,
  state: {},
  handle: (_: object, _bytes: Uint8Array, context: { setAlarm(when: { afterMs: number }): void }) =>
    context.setAlarm({ afterMs: 1000 }),
}
const never = () => new Promise<void>(() => {})
const setAlarms = (entities: Sharded, count: number) =>
  Promise.all(Array.from({ length: count }, (_, id) => entities.entity(`${id}`).request('')))

it.each([1, 70])('runs %i at once over all shards, also if they fail', async (alarmConcurrency) => {
  await using test = await testCluster(1)
  const [tried, done] = [new Set<string>(), new Set<string>()]
  let [running, most] = [0, 0]
  const plans = test.nodes[0].sharded('plans', {
    ...dueSoon,
    alarmConcurrency,
    async alarm(_, { id }) {
      most = Math.max(most, ++running)
      await test.sleep(250)
      running -= 1
      if (tried.has(id) || Number(id) % 10 > 0) return void done.add(id)
      tried.add(id)
      throw new Error('try again')
    },
  })
  await test.advanceUntil(setAlarms(plans, 100))
  await test.advanceUntil(() => done.size === 100)
  expect(most).toBe(alarmConcurrency)
})

it('delays neither other names nor messages', async () => {
  await using test = await testCluster(1)
  const [started, fired]: [string[], string[]] = [[], []]
  const hung = test.nodes[0].sharded('hung', {
    ...dueSoon,
    alarmConcurrency: 2,
    alarm: (_, { id }) => (started.push(id) ? never() : undefined),
  })
  const other = test.nodes[0].sharded('other', { ...dueSoon, alarm: (_, { id }) => fired.push(id) })
  await test.advanceUntil(setAlarms(hung, 100))
  await test.advanceUntil(setAlarms(other, 100))
  await test.advance(1050)
  expect([started.length, fired.length]).toEqual([2, 100])
  const waiting = ['0', '1', '2'].find((id) => !started.includes(id))!
  await test.advanceUntil(hung.entity(waiting).request(''), { timeoutMs: 100 })
})

it('does not count a handler that was abandoned with its shard', async () => {
  await using test = await testCluster(1)
  let calls = 0
  const options = {
    ...dueSoon,
    alarmConcurrency: 1,
    abandonAfterMs: 100,
    alarm: () => ++calls === 1 && never(),
  }
  const first = test.nodes[0].sharded('plans', options)
  await test.advanceUntil(setAlarms(first, 3))
  await test.advanceUntil(() => calls === 1)
  await test.advanceUntil(first.close())
  await test.advanceUntil(test.nodes[0].sharded('plans', options).entities().count())
  await test.advanceUntil(() => calls === 4)
  expect(calls).toBe(4)
})

it.each([0, 1.5, 16_385, '8'])('refuses %o', async (given) => {
  await using test = await testCluster(1)
  expect(() => test.nodes[0].sharded('plans', { ...dueSoon, alarmConcurrency: given as number })).toThrow(
    /alarmConcurrency .* an integer from 1 to 16384/,
  )
})
