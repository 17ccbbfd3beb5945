/** A publisher can wait for a subscriber that is behind. If it does not, only that subscriber loses messages. */
import { expect, it, onTestFinished } from 'vitest'
import { testCluster } from '../../support/test-cluster.js'

const ROW = new Uint8Array(50_000)
const ROWS = 200

async function exporting(group?: string) {
  const test = await testCluster(3, { messaging: { outboxBytesMax: 6 * 1024 * 1024 } })
  onTestFinished(() => test.close())
  const [publisher, fast, slow] = test.nodes
  const heard = { fast: 0, slow: 0, lost: 0 }
  fast.topic('rows').subscribe(() => void heard.fast++, { group })
  slow.topic('rows').subscribe(() => void heard.slow++, { group })
  publisher.on('deadLetter', ({ count }) => {
    heard.lost += count
  })
  const rows = publisher.topic('rows')
  await test.advanceUntil(() => rows.members().length === 2)
  rows.publish(ROW, { onePerGroup: false })
  await test.advanceUntil(() => heard.fast + heard.slow === 2)
  Object.assign(heard, { fast: 0, slow: 0 })
  let published = 0
  const publishAll = async () => {
    for (; published < ROWS; published += 1) {
      rows.publish(ROW)
      if (rows.writableNeedDrain) await rows.drain()
    }
  }
  test.pause(slow)
  return { test, rows, slow, heard, publishAll, published: () => published }
}

it('a publisher that awaits drain waits for the slowest subscriber, and nothing is lost', async () => {
  const { test, rows, slow, heard, publishAll, published } = await exporting()
  void publishAll()
  await test.advance(1000)
  expect([rows.writableNeedDrain, published() < ROWS]).toEqual([true, true])
  test.resume(slow)
  await test.advanceUntil(() => heard.slow === ROWS && heard.fast === ROWS)
  expect([rows.writableNeedDrain, heard.lost]).toEqual([false, 0])
})

it('drain resolves when the slow subscriber is gone', async () => {
  const { test, slow, heard, publishAll } = await exporting()
  const done = publishAll()
  await test.advance(1000)
  test.crash(slow)
  await test.advanceUntil(done)
  await test.advanceUntil(() => heard.fast === ROWS)
  expect(heard.lost).toBeGreaterThan(0)
})

it('a group avoids its member that is behind, and does not wait for it', async () => {
  const { test, slow, heard, publishAll } = await exporting('workers')
  await test.advanceUntil(publishAll(), { timeoutMs: 1000 })
  test.resume(slow)
  await test.advanceUntil(() => heard.fast + heard.slow === ROWS)
  expect([heard.fast > heard.slow, heard.lost]).toEqual([true, 0])
})

it('without drain, only the slow subscriber loses messages, and each loss is reported', async () => {
  const { test, rows, slow, heard } = await exporting()
  let sent = 0
  for (let row = 0; row < ROWS; row += 1) {
    sent += rows.publish(ROW)
    await test.advance(5)
  }
  test.resume(slow)
  await test.advanceUntil(() => heard.fast + heard.slow === sent)
  expect([heard.fast, heard.slow + heard.lost, heard.lost > 0]).toEqual([ROWS, ROWS, true])
})
