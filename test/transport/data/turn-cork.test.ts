/** When a `node:net` lane holds its writes for a turn. */
import { Writable } from 'node:stream'
import { expect, it } from 'vitest'
import { TurnCork } from '../../../src/transport/net/turn-cork.js'

function lane() {
  const time = { ms: 0 }
  const immediates: (() => void)[] = []
  const writes: number[] = []
  const socket = new Writable({
    writev(chunks, done) {
      writes.push(chunks.length)
      done()
    },
  })
  const cork = new TurnCork(socket, { nowMs: () => time.ms, nextTurn: (task) => immediates.push(task) })
  async function task() {
    cork.beforeWrite()
    socket.write('x')
  }
  /** Returns the number of messages in each write of the turn. */
  async function turn(tasks: number, taskMs = 0) {
    for (let n = 0; n < tasks; n++, time.ms += taskMs) await task()
    for (const run of immediates.splice(0)) run()
    cork.onRead()
    return writes.splice(0)
  }
  return { time, immediates, cork, task, turn }
}

it('calls that wait for their responses set no immediate', async () => {
  const { cork, task, immediates } = lane()
  for (let n = 0; n < 1000; n++, cork.onRead()) await task()
  expect(immediates).toEqual([])
})

it('holds nothing in large but rare bursts', async () => {
  const { time, turn } = lane()
  for (; time.ms < 5000; time.ms += 250) expect(await turn(500)).toHaveLength(500)
})

it('holds writes while the load lasts, but not through slow callbacks', async () => {
  const { time, turn } = lane()
  for (let n = 0; n < 100; n++) await turn(8)
  expect(await turn(8)).toEqual([1, 7])
  expect(await turn(8, 2)).toHaveLength(8)
  expect(Math.max(...(await turn(20, 0.4)))).toBe(3)
  time.ms += 1001
  expect(await turn(8)).toHaveLength(8)
})
