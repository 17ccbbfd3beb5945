/** The outcomes and errors of messages to units. */

import { getEventListeners } from 'node:events'
import { describe, expect, test } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import { InvalidOptionError } from '../../../src/base/options/invalid-option.js'
import type { Member } from '../../../src/membership/model/model.js'
import { UnsentError } from '../../../src/messaging/failures.js'
import type { JsonValue } from '../../../src/services/directory/directory.js'
import { exceededLimit } from '../../../src/services/units/delivery/buffer-limits.js'
import { DELIVERY_LIMITS } from '../../../src/services/units/delivery/limits.js'
import {
  MessageBuffer,
  type UnitLocation,
  type UnitMessage,
} from '../../../src/services/units/delivery/message-buffer.js'
import { UnitMessages } from '../../../src/services/units/delivery/unit-proxy.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { failure, lower, member, outcome, ScriptedNode, settled, uidOf } from './scripted-node.js'

const BYTES = Uint8Array.of(1, 2, 3)

function sender() {
  const node = new ScriptedNode('abc')
  const post = new UnitMessages(node.runtime, node.directory)
  let rank = 0
  const moveTo = (nodeId: string) => node.directory.put('unit/job', { nodeId, uid: uidOf(nodeId) }, ++rank)
  moveTo('b')
  const fail = (error: unknown) => {
    node.calls.at(-1)?.fail(error)
    return settled()
  }
  return { node, post, job: post.unit('job'), moveTo, fail }
}
const saying = (code: string, text: string) => ({
  code: `ERR_SKEIN_${code}`,
  message: expect.stringContaining(text),
})

describe('a request', () => {
  test.each([
    'memberJoined',
    'memberDowned',
    'memberRemoved',
    'unreachable',
    'reachable',
    'stalled',
    'recovered',
    'rejoining',
    'rejoined',
  ])('looks up its owner again after %s, within the remaining time', async (type) => {
    const { node, job } = sender()
    node.change('b', { reachability: 'stalled' })
    void job.request(BYTES)
    await node.pass(1000)
    node.change('b', { reachability: 'reachable' })
    node.emit(type)
    expect([node.calls, node.waitMs]).toMatchObject([[{ uid: uidOf('b'), timeoutMs: 59_000 }], undefined])
  })

  test.each<[Partial<Member>, string]>([
    [{ reachability: 'stalled' }, 'stalled'],
    [{ reachability: 'unreachable' }, 'unreachable'],
    [{ status: 'down' }, 'gone'],
    [{ uid: uidOf('e') }, 'gone'],
  ])('to an owner with %j says that it is %s', async (changes, text) => {
    const { node, job } = sender()
    node.change('b', changes)
    const answer = job.request(BYTES, { timeoutMs: 50 })
    node.clock.runFor(50)
    expect(await outcome(answer)).toMatchObject({
      ...saying('UNREACHABLE', `its owner b is ${text}`),
      retryable: true,
    })
  })

  test.each<JsonValue>([null, 'b', { nodeId: 'b', uid: 'b' }, { nodeId: 1, uid: uidOf('b') }])(
    'finds no owner in %j',
    async (value) => {
      const { node, job } = sender()
      node.directory.put('unit/job', value)
      const answer = job.request(BYTES, {})
      node.clock.runFor(60_000)
      expect(await outcome(answer)).toMatchObject(saying('UNREACHABLE', 'no node has started it'))
    },
  )

  test.each([
    failure('ERR_SKEIN_NOT_MEMBER'),
    failure('ERR_SKEIN_NO_HANDLER'),
    new UnsentError(member('b'), 'no way'),
  ])(
    'that was declined with $code counts as unhandled, and is resent when the record changes',
    async (error) => {
      const { node, job, fail, moveTo } = sender()
      const answer = job.request(BYTES, { timeoutMs: 50 })
      await fail(error)
      moveTo('b')
      expect(node.calls).toHaveLength(2)
      await fail(
        new SkeinError(
          'ERR_SKEIN_NO_HANDLER',
          'b refuses "skein:unit": too\ntired; the request was not handled',
        ),
      )
      node.clock.runFor(50)
      expect(await outcome(answer)).toMatchObject(
        saying('UNREACHABLE', 'messages: too\ntired. It was not handled'),
      )
    },
  )

  test('that may have been handled stays so when it is refused later', async () => {
    const { node, job, fail, moveTo } = sender()
    const answer = job.request(BYTES, { timeoutMs: 50, idempotent: true })
    await fail(failure('ERR_SKEIN_UNREACHABLE'))
    moveTo('c')
    await fail(failure('ERR_SKEIN_NO_HANDLER'))
    node.clock.runFor(50)
    expect(await outcome(answer)).toMatchObject(saying('TIMEOUT', 'the unit is starting or stopping'))
  })

  test.each([
    ['UNREACHABLE', true],
    ['QUARANTINED', false],
  ] as const)('whose connection fails with %s is not resent', async (code, retryable) => {
    const { node, job } = sender()
    const answer = job.request(BYTES, {})
    const cause = new SkeinError(`ERR_SKEIN_${code}`, 'cut', { retryable })
    node.calls[0]?.fail(cause)
    expect(await outcome(answer)).toMatchObject({
      ...saying(
        code,
        'failed: cut. It may have been handled, so it is not sent again. If handling it twice is harmless',
      ),
      cause,
      retryable,
    })
  })

  test('names its unit in errors, and passes other errors through', async () => {
    const { node, job } = sender()
    const answers = [job.request(BYTES), job.request(BYTES)].map(outcome)
    const cause = new Error('boom')
    node.calls[0]?.fail(
      new SkeinError('ERR_SKEIN_BUSY', 'for request "skein:unit" b is busy', { cause, retryable: true }),
    )
    node.calls[1]?.fail(cause)
    expect(await answers[0]).toMatchObject({
      ...saying('BUSY', 'for a message to unit "job" b is busy'),
      cause,
      retryable: true,
    })
    expect(await answers[1]).toBe(cause)
  })

  test('can be aborted before sending, while buffered, and in flight', async () => {
    const { node, job, post } = sender()
    const control = new AbortController()
    const { signal } = control
    const before = [job, post.unit('nowhere')].map((unit) => unit.request(BYTES, { signal }))
    control.abort()
    const all = await Promise.all([...before, job.request(BYTES, { signal })].map(outcome))
    expect(all).toMatchObject(
      ['may have been handled', 'not sent', 'not sent'].map((text) => saying('ABORTED', text)),
    )
    expect([node.calls.map((call) => call.signal?.aborted), node.waitMs]).toEqual([[true], undefined])
  })

  test.each(['answered', 'failed'])('that is %s releases its capacity and its listener', async (how) => {
    lower(DELIVERY_LIMITS, { unitMessagesMax: 1, heldMessagesMax: 1 })
    const { node, job, post } = sender()
    const { signal } = new AbortController()
    const answer = job.request(BYTES, { signal })
    expect(await outcome(job.request(BYTES))).toMatchObject({
      ...saying('OUTBOX_FULL', '"job" may have 1 messages'),
      retryable: true,
    })
    expect(() => post.unit('other').send(BYTES)).toThrow('all units together')
    if (how === 'answered') node.calls[0]?.open(BYTES)
    else node.calls[0]?.fail(failure('ERR_SKEIN_TIMEOUT'))
    await outcome(answer)
    job.send(BYTES)
    expect([getEventListeners(signal, 'abort'), node.events]).toEqual([[], []])
  })

  test('is rejected for invalid arguments', async () => {
    const { job, post, node } = sender()
    expect(() => post.unit('')).toThrow(InvalidOptionError)
    expect(() => job.send(7 as never)).toThrow('unit "job"')
    for (const options of [{ timeoutMs: -1 }, { idempotent: 1 }, { signal: 1 }, { other: 1 }])
      await expect(job.request(BYTES, options as never)).rejects.toThrow(InvalidOptionError)
    expect(node.calls).toEqual([])
  })
})

describe('a dead letter', () => {
  test.each([
    ['QUARANTINED', 'quarantined', true],
    ['UNREACHABLE', 'unreachable', true],
    ['TIMEOUT', 'unreachable', true],
    ['CLOSED', 'closed', true],
    ['OUTBOX_FULL', 'outboxFull', false],
    ['BUSY', 'refused', false],
    ['FRAME_TOO_LARGE', 'refused', expect.any(Boolean)],
  ] as const)('reports %s as %s', async (code, reason, maybeDelivered) => {
    const { node, job, fail } = sender()
    job.send(BYTES)
    await fail(failure(`ERR_SKEIN_${code}`))
    const peer = { nodeId: 'b', uid: uidOf('b'), address: member('b').address }
    expect(node.events).toEqual([
      { type: 'deadLetter', reason, peer, topic: 'skein:unit/job', bytes: 3, count: 1, maybeDelivered },
    ])
  })

  test('may have been delivered if an earlier attempt may have', async () => {
    const { node, job, fail, moveTo } = sender()
    job.send(BYTES, { idempotent: true })
    await fail(failure('ERR_SKEIN_UNREACHABLE'))
    moveTo('c')
    await fail(failure('ERR_SKEIN_BUSY'))
    expect(node.events).toMatchObject([{ maybeDelivered: true }])
  })

  test('names the removed owner, if there was one', () => {
    const { node, job, post, moveTo } = sender()
    moveTo('f')
    job.send(BYTES, { timeoutMs: 1 })
    post.shard('carts#1')('x').send(BYTES)
    node.clock.runFor(60_000)
    expect(node.events).toMatchObject([
      { peer: { nodeId: 'f', address: { port: 0 } }, maybeDelivered: false },
      { peer: { nodeId: '' }, topic: 'skein:unit/carts#1/x' },
    ])
  })

  test('is not emitted if the unit has responded or thrown', async () => {
    const { node, job, fail } = sender()
    job.send(BYTES)
    job.send(BYTES)
    node.calls[0]?.open(BYTES)
    await fail(failure('ERR_SKEIN_REMOTE_ERROR'))
    node.emit('closed')
    expect([node.events, node.warnings]).toEqual([[], []])
  })
})

test('a closing node fails all messages, logs the one-way ones, and leaves no timer', async () => {
  const { node, job, post, fail } = sender()
  post.unit('nowhere').send(BYTES)
  const before = [job, post.unit('nowhere')].map((unit) => unit.request(BYTES))
  node.emit('closed')
  const all = await Promise.all([...before, job.request(BYTES)].map(outcome))
  expect(all).toMatchObject(
    ['may have been handled', 'not sent', 'not sent'].map((text) => saying('CLOSED', text)),
  )
  await fail(failure('ERR_SKEIN_NO_HANDLER'))
  expect([node.events, node.warnings.length, node.waitMs]).toEqual([[], 1, undefined])
})

describe('the message buffer', () => {
  const OPEN: UnitLocation = { isAvailable: true, uid: uidOf('b'), mark: 1 }
  function waiting(count: number) {
    const room = new MessageBuffer()
    const hand = (id: number, given: Partial<UnitMessage> = {}, location: UnitLocation = OPEN) =>
      room.handle(
        [
          {
            type: 'submitted',
            location,
            message: { id, unit: 'job', bytes: 1, deadlineMs: 60_000, idempotent: false, ...given },
          },
        ],
        0,
      )
    const submit = (type: 'refused' | 'answered' | 'interrupted', id: number, nowMs = 0) =>
      room.handle([{ type, id }], nowMs)
    for (let id = 1; id <= count; id++) hand(id)
    return { room, hand, submit }
  }

  test('backs off up to a limit, and resets after an answered trial', () => {
    const { room, submit } = waiting(2)
    let nowMs = 0
    for (const pauseMs of [100, 200, 400, 800, 1600, 2000, 2000]) {
      submit('refused', 1, nowMs)
      nowMs += pauseMs
      expect(room.nextDeadline()).toBe(nowMs)
      room.handle([], nowMs)
    }
    submit('answered', 1, nowMs)
    expect(room.nextDeadline()).toBeUndefined()
    submit('refused', 2, nowMs)
    expect(room.nextDeadline()).toBe(nowMs + 100)
  })

  test('sends one new trial after a connection failure', () => {
    const { room, submit } = waiting(3)
    for (const id of [3, 1, 2]) submit('refused', id)
    room.handle([], 100)
    expect(submit('interrupted', 1, 100)).toMatchObject([{ type: 'interrupted' }, { type: 'send', id: 2 }])
  })

  test('keeps its backoff at one location, and learns of a move from a new message', () => {
    const { hand, submit } = waiting(1)
    submit('refused', 1)
    expect(hand(2)).toEqual([])
    expect(hand(3, { deadlineMs: 0 }, { ...OPEN, uid: uidOf('c') })).toMatchObject([
      { id: 1 },
      { id: 2 },
      { id: 3, timeoutMs: 1 },
    ])
  })

  test('names the last obstacle', () => {
    const { room, hand } = waiting(0)
    hand(1, {}, { ...OPEN, isAvailable: false, obstacle: 'stalled' })
    const location = { ...OPEN, isAvailable: false, obstacle: 'successor' } as const
    expect(room.handle([{ type: 'moved', unit: 'job', location }], 60_000)).toMatchObject([
      { obstacle: 'successor' },
    ])
  })

  test('forgets a unit and its backoff with the last message', () => {
    const { room, submit } = waiting(1)
    submit('refused', 1)
    room.handle([{ type: 'canceled', id: 1 }], 0)
    expect([room.size, [...room.units()], room.nextDeadline()]).toEqual([0, [], undefined])
  })

  test.each([undefined, 'x'])('regains its capacity after each response (entity: %s)', (entity) => {
    lower(DELIVERY_LIMITS, { unitMessagesMax: 2, heldMessagesMax: 2, unitBytesMax: 10, heldBytesMax: 10 })
    const { hand, submit } = waiting(0)
    hand(1, { entity })
    for (let id = 2; id < 9; id++) {
      expect(hand(id, { entity, bytes: 9 })).toMatchObject([{ type: 'send' }])
      submit('answered', id)
    }
  })

  test('counts nothing against an owner that has answered all', () => {
    lower(UNIT_LIMITS, { ownerMessagesMax: 3, ownerShareMin: 1 })
    const { hand, submit } = waiting(2)
    for (const id of [1, 2]) submit('answered', id)
    expect([3, 4, 5].map((id) => hand(id).length)).toEqual([1, 1, 0])
  })

  test.each([
    [9, 95, false, undefined],
    [10, 95, false, 'all'],
    [9, 96, false, 'all'],
    [10, 100, true, undefined],
    [11, 100, true, 'all'],
    [10, 101, true, 'all'],
  ])('with %i messages and %i bytes (of entities: %s) is full for %s', (messages, bytes, isEntity, full) => {
    lower(DELIVERY_LIMITS, { unitMessagesMax: 2, heldMessagesMax: 10, unitBytesMax: 10, heldBytesMax: 100 })
    expect(exceededLimit({ messages: 1, bytes: 5 }, { messages, bytes }, 5, isEntity)).toBe(full)
  })
})
