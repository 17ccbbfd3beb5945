/** Pause accounting, membership confirmation, and the work that waits for it. */

import { getEventListeners } from 'node:events'
import { expect, test, vi } from 'vitest'
import type { Member } from '../../../src/core/model/model.js'
import { WorkPermit } from '../../../src/services/coordination/permit.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { failure, gate, outcome, ScriptedNode, settled, uidOf } from '../units/scripted-node.js'

function owner(nodeIds = 'ab') {
  const node = new ScriptedNode(nodeIds)
  const lost = vi.fn()
  const permit = new WorkPermit(node.runtime, 0, lost, node.authorityWithoutLeases())
  permit.setInUse(true)
  /** Advances to the next tick, which tolerates 10 ms of lag. */
  const lose = (ms: number) => {
    node.stalledMs += ms + 10
    return node.pass(500)
  }
  const word = () => {
    node.calls.at(-1)?.open(Uint8Array.of(1))
    return settled()
  }
  return { node, permit, lost, lose, word }
}
const FENCED = { code: 'ERR_SKEIN_FENCED' }

test('requests one confirmation at a time after 1 s of pauses, and earns no credit without them', async () => {
  const { node, lose } = owner()
  await node.pass(5000)
  await lose(999)
  expect(node.calls).toEqual([])
  await lose(1)
  expect(node.calls).toMatchObject([{ timeoutMs: UNIT_LIMITS.requestTimeoutMs }])
  await lose(1000)
  expect(node.calls).toHaveLength(1)
})

test('a confirmation covers only pauses before its request, and ends the wait at once', async () => {
  const { permit, lose, word } = owner()
  await lose(1000)
  await lose(5000)
  const sure = permit.require('job', () => false)
  await word()
  expect(await outcome(sure)).toBe('pending')
  await lose(0)
  await word()
  expect(await outcome(sure)).toBeUndefined()
})

test('units stop after each 3 s without a confirmation', async () => {
  const { node, lost, lose, word } = owner()
  await lose(6000)
  await word()
  await node.pass(5000)
  await lose(6000)
  for (const times of [0, 1]) {
    await node.pass(2999)
    expect(lost).toHaveBeenCalledTimes(times)
    await node.pass(1)
    expect(lost).toHaveBeenCalledTimes(times + 1)
  }
})

test('units that restart while unconfirmed get the full timeout', async () => {
  const { node, permit, lost, lose } = owner()
  await lose(6000)
  permit.setInUse(false)
  await node.pass(5000)
  permit.setInUse(true)
  await node.pass(3000)
  expect(lost).not.toHaveBeenCalled()
})

test.each([false, true])(
  'a new unit resets the pause total only if none ran in between: %s',
  async (wasIdle) => {
    const { permit, lose } = owner()
    await lose(4000)
    if (wasIdle) permit.setInUse(false)
    permit.setInUse(true)
    await lose(1000)
    expect(permit.isValid).toBe(wasIdle)
  },
)

test.each<[Partial<Member>, string]>([
  [{}, 'bcd'],
  [{ upNumber: 9 }, 'cde'],
  [{ status: 'leaving' }, 'cde'],
  [{ reachability: 'stalled' }, 'cde'],
])('where b has %j, %s are asked, and one word is enough', async (changes, asked) => {
  const { node, permit, lose, word } = owner('abcdef')
  node.change('b', changes)
  await lose(6000)
  expect(node.calls.map(({ uid }) => uid)).toEqual([...asked].map(uidOf))
  node.calls[0]?.open(Uint8Array.of(0))
  await word()
  expect(permit.isValid).toBe(true)
})

test('a node that reaches no member does not count as alone', async () => {
  const { node, permit, lose } = owner()
  node.change('b', { reachability: 'unreachable' })
  await lose(6000)
  expect(permit.isValid).toBe(false)
})

test('a missing handler is no confirmation', async () => {
  const { node, permit, lose } = owner()
  await lose(6000)
  node.calls[0]?.fail(failure('ERR_SKEIN_NO_HANDLER'))
  await settled()
  expect(permit.isValid).toBe(false)
})

test.each(['confirmed', 'aborted', 'idle'])(
  'a unit waits to be ready until %s, and leaves no listener',
  async (how) => {
    const { node, permit } = owner()
    const control = new AbortController()
    node.fenced = true
    const ready = permit.ready(control.signal)
    await node.pass(1000)
    expect(await outcome(ready)).toBe('pending')
    node.fenced = how === 'aborted'
    if (how === 'aborted') control.abort('why')
    else if (how === 'idle') permit.setInUse(false)
    else node.emit('selfConfirmed')
    expect(await outcome(ready)).toBe(control.signal.reason)
    expect(getEventListeners(control.signal, 'abort')).toEqual([])
  },
)

test('a fenced node suspends work for a bounded time', async () => {
  const { node, permit } = owner()
  node.fenced = true
  const sure = permit.require('job', () => false)
  await node.pass(UNIT_LIMITS.turnMs - 1)
  expect(await outcome(sure)).toBe('pending')
  await node.pass(1)
  expect(await outcome(sure)).toMatchObject(FENCED)
})

test('a write in flight is abandoned only if the node is fenced for lack of a quorum', async () => {
  const { node, permit, lost } = owner()
  const never = () => gate<never>().passed
  const write = permit.guard('job', never, () => false)
  await settled()
  node.emit('selfFenced', { cause: 'paused' })
  expect(await outcome(write)).toBe('pending')
  node.emit('selfFenced', { cause: 'tooFew' })
  expect(await outcome(write)).toMatchObject(FENCED)
  expect(lost).toHaveBeenCalledOnce()
})

test.each([
  [false, 'ERR_SKEIN_STORAGE'],
  [true, 'ERR_SKEIN_FENCED'],
])('a write that fails while the membership is over (%s) rejects with %s', async (ends, code) => {
  const { permit } = owner()
  let isOver = false
  const fail = () => {
    isOver = ends
    return Promise.reject(failure('ERR_SKEIN_STORAGE'))
  }
  await expect(permit.guard('job', fail, () => isOver)).rejects.toMatchObject({ code })
})

test('the wait ends on time even if nothing wakes the permit', async () => {
  const { node, permit } = owner()
  permit.setInUse(false)
  node.fenced = true
  const required = permit.require('job', () => false)
  expect(await outcome(required)).toBe('pending')
  await node.pass(10_000)
  expect(await outcome(required)).toMatchObject(FENCED)
})

test.each(['before', 'during'])('a write is fenced if the membership ends %s it', async (when) => {
  let isOver = when === 'before'
  const write = vi.fn(async () => {
    isOver = true
  })
  await expect(owner().permit.guard('job', write, () => isOver)).rejects.toMatchObject(FENCED)
  expect(write).toHaveBeenCalledTimes(when === 'before' ? 0 : 1)
})

test.each(['before', 'during'])('a write is not acknowledged if the permit lapses %s it', async (when) => {
  const { node, permit } = owner()
  node.fenced = when === 'before'
  const write = vi.fn(async () => {
    node.fenced = true
  })
  const guarded = permit.guard('job', write, () => false)
  expect(await outcome(guarded)).toBe('pending')
  await node.pass(UNIT_LIMITS.turnMs)
  expect(await outcome(guarded)).toMatchObject(FENCED)
  expect(write).toHaveBeenCalledTimes(when === 'before' ? 0 : 1)
})

test('a revocation rejects every write in flight', async () => {
  const { permit } = owner()
  const gates = [gate(), gate(), gate()]
  const writes = gates.map(({ passed }) =>
    permit
      .guard(
        'job',
        () => passed,
        () => false,
      )
      .catch((error) => error),
  )
  gates[1]!.open()
  await settled()
  permit.revoke()
  expect(await Promise.all(writes.map((write) => outcome(write)))).toMatchObject([FENCED, undefined, FENCED])
})
