/** A durable session gives up a message only if the program has said where it goes. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { message, type SessionOptions } from '../../../src/node/index.js'
import { trio } from '../../messaging/flow/support.js'

const job = message('job', { input: z.number() })
const fail = () => {
  throw new Error('no database')
}

async function sending(options: SessionOptions = {}) {
  const world = await trio()
  const { test, a, b } = world
  const open = (more: SessionOptions) => test.advanceUntil(a.session(b.self, { durable: 'jobs', ...more }))
  const session = await open(options)
  for (const id of [1, 2]) session.send(job, id)
  return { ...world, session, open, done: [] as number[] }
}

it.each([
  ['a handler that throws', 'no database'],
  ['no handler', 'no handler accepts it'],
])('keeps its messages with %s, and every member names the first', async (kind, cause) => {
  const { test, b, c, session, done, letters } = await sending()
  const remove = kind === 'no handler' ? undefined : b.handle(job, fail)
  await test.advance(60_000)
  const why = new RegExp(`"job" \\(number 1 of session ${session.id} .*${cause}`)
  expect(c.explain().faults).toMatchObject([{ reason: 'session', why: expect.stringMatching(why) }])
  remove?.()
  b.handle(job, (id) => void done.push(id))
  await test.advanceUntil(session.flushed())
  await test.advanceUntil(() => c.explain().faults === undefined)
  expect([done, letters]).toEqual([[1, 2], { a: [], b: [] }])
})

it('gives up a message that is invalid, or whose handler has no retry', async () => {
  const { test, b, session, done } = await sending()
  b.handle(job, (id) => (id === 1 ? fail() : void done.push(id)), { retry: false })
  session.send('job', '"no number"')
  session.send(job, 4)
  await expect(test.advanceUntil(session.flushed())).rejects.toThrow('given up 2 message(s)')
  expect(done).toEqual([2, 4])
})

it('passes a message without a handler once it has expired', async () => {
  const { test, b, session, done } = await sending({ ageMsMax: 15_000 })
  await expect(test.advanceUntil(session.flushed())).rejects.toThrow('expired')
  b.handle('other', () => void done.push(3))
  session.send('other', '')
  await test.advanceUntil(session.flushed())
  expect([done, b.explain().faults]).toEqual([[3], undefined])
})

it('returns the blocking messages once it is reopened with onUndelivered', async () => {
  const { test, b, session, open, done } = await sending()
  b.handle(job, fail, { retry: { attempts: 2 } })
  await test.advance(1000)
  await test.advanceUntil(session.close())
  const reopened = await open({ onUndelivered: ({ sequence }) => done.push(sequence) })
  await test.advanceUntil(reopened.flushed())
  expect(done).toEqual([1, 2])
})

it('leaves nothing with a receiver without a handler when it moves', async () => {
  const { test, b, c, session, done } = await sending()
  await test.advance(11_000)
  c.handle(job, () => {})
  await test.advanceUntil(session.moveTo(c.self).then(() => session.flushed()))
  b.handle(job, (id) => void done.push(id))
  await test.advance(1000)
  expect([done, b.explain().faults]).toEqual([[], undefined])
})
