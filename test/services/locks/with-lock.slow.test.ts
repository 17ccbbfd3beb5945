/** What `withLock` reports if its lock is lost, or only its signal aborts, while the task runs. */
import { expect, onTestFinished, test } from 'vitest'
import { keepMajority, type Lock } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const LOST = { code: 'ERR_SKEIN_FENCED', retryable: false, result: 'sold' }

/** The last of three nodes runs a task that ends when `finish` is called. */
async function running() {
  const cluster = await testCluster({ nodes: 3, downing: keepMajority() })
  onTestFinished(() => cluster.close())
  const holder = cluster.nodes[2]
  let end = (_error?: Error) => {}
  let outcome: Promise<unknown>
  const started = new Promise<AbortSignal>((onStart) => {
    const task = ({ signal }: Lock) =>
      new Promise((resolve, reject) => {
        end = (error) => (error ? reject(error) : resolve('sold'))
        onStart(signal)
      })
    outcome = holder.withLock('stock', task).catch((error) => error)
  })
  const signal = await cluster.advanceUntil(started)
  const finish = (error?: Error) => {
    end(error)
    return cluster.advanceUntil(outcome)
  }
  const takeElsewhere = () =>
    cluster.advanceUntil(cluster.nodes[1].withLock('stock', () => {}, { timeoutMs: 100_000 }))
  return { cluster, holder, signal, finish, takeElsewhere }
}

test('rejects with the result if another node has had the lock', async () => {
  const { cluster, holder, finish, takeElsewhere } = await running()
  cluster.cut(holder)
  await takeElsewhere()
  const error = await finish()
  expect(error).toMatchObject(LOST)
  expect(JSON.stringify(error)).not.toContain('sold')
})

test('rejects if the task ends before a paused node has noticed the loss', async () => {
  const { cluster, holder, signal, finish, takeElsewhere } = await running()
  cluster.pause(holder)
  await takeElsewhere()
  expect(signal.aborted).toBe(false)
  const outcome = finish()
  cluster.resume(holder)
  expect(await outcome).toMatchObject(LOST)
})

test('rejects if the node has closed, and prefers the error of the task', async () => {
  for (const error of [undefined, new Error('no stock')]) {
    const { cluster, holder, finish } = await running()
    await cluster.advanceUntil(holder.close())
    expect(await finish(error)).toMatchObject(error ?? LOST)
  }
})

test('resolves if a leaving node has kept the lock until the task ended', async () => {
  const { cluster, holder, signal, finish } = await running()
  const left = holder.leave()
  await cluster.advanceUntil(new Promise((resolve) => signal.addEventListener('abort', resolve)))
  expect(await finish()).toBe('sold')
  await cluster.advanceUntil(left)
})
