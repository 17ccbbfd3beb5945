/** The work that waits for the permit. */

import { getEventListeners } from 'node:events'
import { expect, test, vi } from 'vitest'
import { WorkPermit } from '../../../src/services/coordination/permit.js'
import { ScriptedLeases } from '../units/scripted-leases.js'
import { failure, gate, outcome, ScriptedNode, settled } from '../units/scripted-node.js'

function owner(nodeIds = 'ab') {
  const node = new ScriptedNode(nodeIds)
  const lost = vi.fn()
  const leases = new ScriptedLeases(node)
  return { node, leases, permit: new WorkPermit(node.runtime, lost, leases), lost }
}
const FENCED = { code: 'ERR_SKEIN_FENCED' }

test('work waits for a lease', async () => {
  const { leases, permit } = owner()
  leases.isLeased = false
  const required = permit.require('job', () => false)
  expect([permit.isValid, await outcome(required)]).toEqual([false, 'pending'])
  leases.isLeased = true
  permit.refresh()
  expect([permit.isValid, await outcome(required)]).toEqual([true, undefined])
})

test.each(['confirmed', 'aborted'])(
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
    else node.emit('selfConfirmed')
    expect(await outcome(ready)).toBe(control.signal.reason)
    expect(getEventListeners(control.signal, 'abort')).toEqual([])
  },
)

test('a fenced node suspends work until it is confirmed, however late', async () => {
  const { node, permit } = owner()
  node.fenced = true
  const sure = permit.require('job', () => false)
  await node.pass(60_000)
  expect(await outcome(sure)).toBe('pending')
  node.fenced = false
  node.emit('selfConfirmed')
  expect(await outcome(sure)).toBeUndefined()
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
  permit.revoke()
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
