/** When a router judges a round that was closed before its calls had ended. */
import { expect, test } from 'vitest'
import { OUTLIER_LIMITS } from '../../../src/messaging/routing/limits.js'
import { ANSWER, type Call, failure, member, RouterRig, settle } from './router-support.js'

const FAILING = member(1).nodeId
const twoMembers = () => new RouterRig([member(1), member(2)], { strategy: 'roundRobin' })

function start(rig: RouterRig, count: number): Call[] {
  for (let index = 0; index < count; index += 1) rig.router.request('t', ANSWER).catch(() => {})
  return rig.calls.splice(0)
}

async function end(calls: Call[]): Promise<void> {
  for (const call of calls)
    if (call.to === FAILING) call.reject(failure('ERR_SKEIN_REMOTE_ERROR'))
    else call.resolve(ANSWER)
  await settle()
}

test('a closed round is judged at the first call after its own have ended', async () => {
  const rig = twoMembers()
  const calls = start(rig, 32)
  rig.nowMs += OUTLIER_LIMITS.roundMs
  start(rig, 2)
  await end(calls)
  expect(rig.router.avoided()).toEqual([])
  start(rig, 1)
  expect(rig.router.avoided()).toMatchObject([{ nodeId: FAILING, reason: 'errors' }])
})

test('a round takes calls for its whole time while an earlier one awaits its verdict', async () => {
  const rig = twoMembers()
  const earlier = start(rig, 1)
  rig.nowMs += OUTLIER_LIMITS.roundMs
  await end(start(rig, 32))
  await end(earlier)
  await end(start(rig, 1))
  expect(rig.router.avoided()).toEqual([])
  rig.nowMs += OUTLIER_LIMITS.roundMs
  start(rig, 1)
  expect(rig.router.avoided()).toMatchObject([{ nodeId: FAILING, reason: 'errors' }])
})
