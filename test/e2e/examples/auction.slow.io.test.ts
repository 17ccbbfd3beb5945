/** Follows the README of the auction example on real processes. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { reservePorts } from '../../support/ports.js'
import { deploymentOf, EXAMPLE, PATIENT, run } from './auction.js'

const WORKERS = ['worker-1', 'worker-2', 'worker-3']
const BID = { bidder: 'anna', cents: 500 }

async function auction() {
  const [httpPort, paymentsPort] = await reservePorts(2)
  const payments = { isDown: false, byKey: new Map<unknown, unknown>() }
  const server = createServer(async (request, response) => {
    const payment = await json(request)
    if (!payments.isDown) payments.byKey.set(request.headers['idempotency-key'], payment)
    response.writeHead(payments.isDown ? 502 : 200).end()
  })
  await once(server.listen(paymentsPort, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const variables = { HTTP_PORT: `${httpPort}`, PAYMENTS_URL: `http://127.0.0.1:${paymentsPort}` }
  const deployment = await deploymentOf([...WORKERS, 'worker-4', 'gateway-1'], variables)
  await deployment.startAll([...WORKERS, 'gateway-1'])
  const url = `http://127.0.0.1:${httpPort}`
  async function call(method: string, id: string, input?: object) {
    const response = await fetch(`${url}/lots/${id}`, { method, body: input ? JSON.stringify(input) : null })
    return { code: response.status, ...((await response.json()) as object) }
  }
  return { ...deployment, url, call, payments }
}

test('its own tests pass', () => run(process.execPath, ['--test'], { cwd: EXAMPLE }))

test('it publishes and keeps bids, also through a canary and its rollback', async () => {
  const { url, call, start, stop, stopAll, skein } = await auction()
  const feed = (await fetch(`${url}/bids`)).body!.getReader()
  await call('PUT', 'vase', { durationMs: 3_600_000 })
  expect(await call('POST', 'vase', BID)).toMatchObject({ code: 200, ...BID })
  expect(await call('POST', 'vase', BID)).toMatchObject({ code: 200 })
  expect(await call('POST', 'vase', { bidder: 'ben', cents: 400 })).toEqual({
    code: 409,
    error: 'the leading bid is 500',
  })
  expect(await call('POST', 'vase', { cents: 'all' })).toMatchObject({ code: 400 })

  await expect.poll(() => skein('gateway-1', 'units', 'lots'), PATIENT).toContain('worker-3')
  await start('worker-4', { APP_VERSION: '1.1.0' })
  await expect.poll(() => skein('worker-4', 'explain'), PATIENT).toContain('holds a lease')
  await stop('worker-3')
  await expect.poll(() => skein('gateway-1', 'units', 'lots'), PATIENT).toContain('worker-4')
  await call('POST', 'vase', { bidder: 'anna', cents: 600 })
  expect(`${Buffer.from((await feed.read()).value)}`).toContain('data: {"lot":"vase","bidder":"anna"')
  await start('worker-3')
  await stop('worker-4')
  expect(await call('GET', 'vase')).toMatchObject({ status: 'open', cents: 600 })
  expect(await stopAll()).toEqual([0, 0, 0, 0, 0])
})

test('explain shows a failing payment, which succeeds after a restore from an export', async () => {
  const old = await auction()
  old.payments.isDown = true
  // A lot that has just ended. A real one could end before its bid arrives.
  const file = join(old.folder, 'lots.jsonl')
  writeFileSync(
    file,
    JSON.stringify({ id: 'vase', state: { status: 'open', endsAtMs: 1, ...BID }, alarmAtMs: 1 }),
  )
  await old.skein('worker-1', 'entities', 'import', 'lots', file, '--yes')
  await expect
    .poll(() => old.skein('gateway-1', 'explain'), PATIENT)
    .toContain('the payment service answered 502')
  expect(await old.call('GET', 'vase')).toMatchObject({ status: 'closed' })
  writeFileSync(file, await old.skein('gateway-1', 'entities', 'export', 'lots'))
  await old.stopAll('SIGKILL')

  const { skein, call, payments } = await auction()
  await skein('worker-1', 'entities', 'import', 'lots', file, '--yes')
  await expect.poll(() => call('GET', 'vase'), PATIENT).toMatchObject({ status: 'paid' })
  expect([...payments.byKey]).toEqual([['lot-vase', BID]])
})
