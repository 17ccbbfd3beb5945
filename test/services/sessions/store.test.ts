/** The writes of a durable session, and the validation of what it reads back. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { welcomeFrame } from '../../../src/services/sessions/frames.js'
import type { SessionOptions } from '../../../src/services/sessions/options.js'
import { readOutbox } from '../../../src/services/sessions/store.js'
import { loneNode, opened, SESSION, senderOf } from './lone-node.js'
import { isSettled, settle, turnstile } from './promises.js'

const errorOf = (code: string, rest = {}) => expect.objectContaining({ code: `ERR_SKEIN_${code}`, ...rest })
const DURABLE = { durable: 'box' }

afterEach(() => void vi.restoreAllMocks())

async function onSlowDisk(options: SessionOptions = {}) {
  const node = await opened({ ...DURABLE, ...options })
  const writes = turnstile()
  node.disk.delay = writes.wait
  return { ...node, ...writes }
}

describe('the disk', () => {
  it('is awaited only for the messages sent so far, without extra writes', async () => {
    const { session, send, pass, waiting } = await onSlowDisk()
    expect(await isSettled(session.stored())).toBe(true)
    const waits = [1, 2].map(() => {
      send()
      return session.stored()
    })
    await pass()
    expect(await Promise.all(waits.map(isSettled))).toEqual([true, false])
    await pass()
    expect([await isSettled(session.stored()), waiting]).toEqual([true, []])
  })

  it('is not awaited for dropped messages', async () => {
    const { session, send } = await onSlowDisk({ messagesMax: 1, overflow: 'dropOldest' })
    const waits = [1, 2].map(() => {
      session.send('t', new Uint8Array(1))
      return session.stored()
    })
    await settle()
    send()
    expect(await Promise.all([...waits, session.stored()].map(isSettled))).toEqual([true, true, false])
  })

  it('is cleared of handled messages 50 ms after the first ack', async () => {
    const { send, acknowledge, runFor, disk } = await opened(DURABLE)
    for (const before of [0, 2]) {
      send()
      send()
      await settle()
      acknowledge(before + 1)
      runFor(49)
      acknowledge(before + 2)
      await settle()
      expect(disk.records.size).toBe(3)
      runFor(1)
      await settle()
      expect(disk.records.size).toBe(1)
    }
  })

  it('is not touched by a session that has closed', async () => {
    const { session, send, acknowledge, runFor, disk } = await opened(DURABLE)
    send()
    send()
    await settle()
    acknowledge(1)
    await session.close()
    runFor(1000)
    await settle()
    expect([...disk.records.keys()]).toEqual(['box\nsession', 'box\nbatch 000000000002'])
  })

  it('is awaited by close, which rejects further sends', async () => {
    const { session, sessions, send, pass, disk, waiting } = await onSlowDisk()
    session.send('t', new Uint8Array(1))
    expect(session.close()).toBe(session.close())
    expect(send).toThrow('it was closed')
    await expect(session.moveTo('c')).rejects.toThrow('it was closed')
    await pass()
    expect(await isSettled(sessions.close())).toBe(false)
    await pass()
    expect([await isSettled(sessions.close()), disk.records.size, waiting]).toEqual([true, 2, []])
  })

  it('is waited for by session and node while it erases', async () => {
    const { session, sessions, pass } = await onSlowDisk({ onNewIncarnation: 'fail' })
    sessions.removed('b1', 'b', 'left')
    const closings = [session.close(), sessions.close()]
    expect(await Promise.all(closings.map(isSettled))).toEqual([false, false])
    await pass()
    expect(await Promise.all(closings.map(isSettled))).toEqual([true, true])
  })

  it('is awaited by a repeated move, and before the hello', async () => {
    const { session, sessions, pass, takeSent } = await onSlowDisk()
    const moves = [session.moveTo('c'), session.moveTo('c')]
    sessions.changed('c')
    expect([await Promise.all(moves.map(isSettled)), takeSent()]).toMatchObject([
      [false, false],
      [{ kind: 'end' }],
    ])
    await pass()
    expect(takeSent()).toMatchObject([{ kind: 'hello', to: 'c1' }])
  })

  it('reports a failure to current and later callers, and keeps its data', async () => {
    const { session, send, disk } = await opened(DURABLE)
    send()
    await session.stored()
    disk.fault = new Error('full')
    send()
    for (const _ of [1, 2])
      await expect(session.stored()).rejects.toEqual(errorOf('STORAGE', { cause: disk.fault }))
    disk.fault = undefined
    expect([await isSettled(session.close()), disk.records.size]).toEqual([true, 2])
  })
})

describe('an outbox that is opened again', () => {
  it('knows how far a batch was handled, and how old it is', async () => {
    const now = vi.spyOn(Date, 'now').mockReturnValue(1_000_000)
    const { session, send, pass, runFor, acknowledge, storage, disk } = await onSlowDisk()
    send()
    send()
    send()
    runFor(100)
    disk.delay = async () => {}
    await pass()
    acknowledge(2)
    await session.close()
    now.mockReturnValue(1_000_500)
    const next = loneNode({ storage })
    next.runFor(30)
    await next.sessions.open('b', { ...DURABLE, ageMsMax: 1600 })
    next.runFor(1099)
    expect(next.ports.undelivered).not.toHaveBeenCalled()
    next.runFor(1)
    expect(next.ports.undelivered.mock.calls[0]![2]).toMatchObject([{ sequence: 3, maybeDelivered: true }])
  })

  it('knows the incarnation that it was for', async () => {
    const { session, sessions, members } = await opened(DURABLE)
    await session.close()
    members.set('b', senderOf('b', 2))
    const again = await sessions.open('b', { ...DURABLE, onNewIncarnation: 'fail' })
    await expect(again.flushed()).rejects.toThrow('new incarnation')
  })

  it.each([
    ['b', true, 1],
    ['c', false, 0],
  ])('empty, for %s, is the same session: %s', async (to, isSame, sequence) => {
    const { session, sessions, send, acknowledge } = await opened(DURABLE)
    send()
    await session.stored()
    acknowledge(1)
    await session.close()
    const again = await sessions.open(to, DURABLE)
    expect([again.id === session.id, again.sequence]).toEqual([isSame, sequence])
  })
})

describe('an outbox is damaged', () => {
  const batch = (first: number) => `box\nbatch 00000000000${first}`
  const record = (fields: object) =>
    Buffer.from(JSON.stringify({ session: SESSION, to: 'b', base: 1, ...fields }))
  const wrong = [
    { session: `${SESSION}0` },
    { session: 'aa' },
    { to: 1 },
    { boundTo: 1 },
    { base: 0 },
    { base: 1.5 },
  ]

  it.each<readonly [string, string, Uint8Array | undefined]>([
    ...wrong.map(
      (fields) => ['the record of the session cannot be read', 'box\nsession', record(fields)] as const,
    ),
    ['message 1 is missing', batch(1), undefined],
    ['message 2 is missing', batch(2), undefined],
    ['a batch cannot be read', batch(3), new Uint8Array(9)],
    ['a batch cannot be read', batch(3), new Uint8Array(10)],
    ['a batch cannot be read', batch(3), new Uint8Array(20).fill(1)],
    ['a batch cannot be read', batch(0), Buffer.from('00000000000001000000000000800174', 'hex')],
  ])('if %s (%#)', async (why, key, value) => {
    const { session, send, disk } = await opened(DURABLE)
    for (const _ of [1, 2, 3]) {
      send()
      await session.stored()
    }
    await disk.write([{ key, value }])
    await expect(readOutbox(disk, 'box')).rejects.toEqual(
      errorOf('STORAGE', { message: expect.stringContaining(why) }),
    )
  })
})

it('a failed write releases all waiters, and no other write follows', async () => {
  const { session, sessions, send, disk, pass, waiting, runFor } = await onSlowDisk()
  disk.fault = new Error('full')
  send()
  const waits = [
    session.stored(),
    session.stored(),
    session.flushed(),
    session.flushed(),
    session.moveTo('c'),
  ]
  const outcomes = Promise.allSettled([...waits, session.close(), sessions.close()])
  await pass()
  expect([await isSettled(outcomes), runFor(1000), waiting]).toMatchObject([true, [{ kind: 'end' }], []])
  expect(await outcomes).toMatchObject([
    ...waits.map(() => ({ reason: errorOf('STORAGE') })),
    { status: 'fulfilled' },
    { status: 'fulfilled' },
  ])
})

it('of two consecutive moves, only the last sends a hello, once persisted', async () => {
  const { session, pass, takeSent, disk } = await onSlowDisk()
  const moves = Promise.all([session.moveTo('nobody'), session.moveTo('c')])
  await pass()
  expect([await isSettled(moves), takeSent()]).toMatchObject([false, [{ kind: 'end' }]])
  await pass()
  expect([await readOutbox(disk, 'box'), takeSent()]).toMatchObject([
    { record: { to: 'c' } },
    [{ kind: 'hello', to: 'c1' }],
  ])
})

it('a batch that was read back stays on disk until its last message is handled', async () => {
  const { session, sessions, hear, disk } = await opened(DURABLE)
  for (const _ of [1, 2]) session.send('t', new Uint8Array(1))
  await session.close()
  for (const handled of [1, 2]) {
    await expect(sessions.open('c', DURABLE)).rejects.toThrow(`holds ${3 - handled} messages for b`)
    const again = await sessions.open('b', DURABLE)
    hear(welcomeFrame(again.id, 1, handled))
    await again.close()
    expect((await readOutbox(disk, 'box'))?.batches).toHaveLength(2 - handled)
  }
})

it('a name is reserved at once, and opens after the previous session is erased', async () => {
  const { session, sessions, send, pass } = await onSlowDisk({ onNewIncarnation: 'fail' })
  send()
  await pass()
  sessions.removed('b1', 'b', 'left')
  const opening = sessions.open('b', DURABLE)
  for (const _ of [1, 2]) await expect(sessions.open('b', DURABLE)).rejects.toThrow('no open session')
  expect(await isSettled(opening)).toBe(false)
  await pass()
  expect((await opening).id).not.toBe(session.id)
})
