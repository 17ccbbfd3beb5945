/** Tests the auction in virtual time: `node --test examples/auction/test.mjs`. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { keepMajority } from 'skein'
import { testCluster } from 'skein/testing'
import { hostLots } from './lots.mjs'
import { getLot, openLot, placeBid } from './messages.mjs'

/** Starts three workers and a gateway, and opens a lot for a minute with one bid. */
async function start(t, charge) {
  const worker = { roles: ['worker'], setup: (node) => void hostLots(node, charge) }
  const test = await testCluster({
    nodes: 4,
    downing: keepMajority({ role: 'worker' }),
    each: (index) => (index < 3 ? worker : { roles: ['gateway'], dataDir: false }),
  })
  t.after(() => test.close())
  const lots = await test.advanceUntil(test.nodes[3].shardedProxy('lots'))
  const call = (type, input) =>
    test.advanceUntil(lots.entity('vase').request(type, input, { idempotent: true }))
  await call(openLot, { durationMs: 60_000 })
  await call(placeBid, { bidder: 'anna', cents: 500 })
  return { test, call }
}

it('charges the winner after a failed payment and a crash of every worker', async (t) => {
  const attempts = []
  const { test, call } = await start(t, (payment) => {
    if (attempts.push(payment) === 1) throw new Error('the payment service is down')
  })
  await test.advanceUntil(() => attempts.length === 1)
  for (const worker of test.nodes.slice(0, 3)) await test.restart(worker)
  await test.advanceUntil(() => attempts.length >= 2)

  assert.equal((await call(getLot)).status, 'paid')
  for (const attempt of attempts) assert.deepEqual(attempt, { key: 'lot-vase', bidder: 'anna', cents: 500 })
  await assert.rejects(call(placeBid, { bidder: 'ben', cents: 900 }), /not open/)
})

it('continues when most members crash, if they are gateways', async (t) => {
  const { test, call } = await start(t, () => {})
  for (let added = 0; added < 5; added++) await test.add()
  for (const gateway of test.nodes.slice(4)) test.crash(gateway)
  await test.advanceUntil(() => test.nodes[0].members.length === 4)

  assert.equal(test.running.length, 4)
  assert.equal((await call(getLot)).bidder, 'anna')
})
