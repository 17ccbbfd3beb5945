/** Runs the payments example on real processes, through a kill, a rolling restart and a power loss. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createRandom, randomInteger } from '../../../src/base/time/random.js'
import { ROOT } from '../../repo/source/tree.js'
import { reservePorts } from '../../support/ports.js'
import { deploymentOf, PATIENT } from './auction.js'

const SERVERS = ['server-1', 'server-2', 'server-3']
const WALLETS = Array.from({ length: 20 }, (_, index) => `w${index}`)
const CLOSED = 'w0'
const DEPOSIT = 1_000_000
const CALLERS = 8

async function payments() {
  const deployment = await deploymentOf(SERVERS, {}, join(ROOT, 'examples/payments'))
  const ports = await reservePorts(SERVERS.length)
  /** The servers that a load balancer would use. It gives up the requests to one that fails. */
  const inService = new Map<string, AbortController>()
  let turn = 0
  async function start(nodeId: string): Promise<void> {
    await deployment.start(nodeId, { HTTP_PORT: `${ports[SERVERS.indexOf(nodeId)]}` })
    inService.set(nodeId, new AbortController())
  }
  function withdraw(nodeId: string): void {
    inService.get(nodeId)!.abort()
    inService.delete(nodeId)
  }
  /** Repeats a request only if its own server has been withdrawn. */
  async function call(path: string, key?: string, input?: object): Promise<{ code: number; cents?: number }> {
    const [nodeId, { signal }] = [...inService][turn++ % inService.size]!
    const post = input && { method: 'POST', body: JSON.stringify(input) }
    try {
      const response = await fetch(`http://127.0.0.1:${ports[SERVERS.indexOf(nodeId)]}/wallets/${path}`, {
        ...post,
        headers: key === undefined ? {} : { 'idempotency-key': key },
        signal: AbortSignal.any([signal]),
      })
      return { code: response.status, ...((await response.json()) as object) }
    } catch (error) {
      if (!signal.aborted) throw error
      return call(path, key, input)
    }
  }
  await Promise.all(SERVERS.map(start))
  return { ...deployment, start, withdraw, call }
}

test('no call with a key fails, and every wallet matches', async () => {
  const { start, stop, freeze, withdraw, call } = await payments()
  await Promise.all(WALLETS.map((id) => call(`${id}/deposit`, 'first', { cents: DEPOSIT })))
  await call(`${CLOSED}/close`, 'last', {})
  expect(await call('w1/transfer', 'all', { to: 'w2', cents: DEPOSIT + 1 })).toMatchObject({ code: 409 })
  expect(await call('w1/transfer', 'less', { to: 'w2', cents: -1 })).toMatchObject({ code: 400 })
  expect(await call('w1/deposit', 'first', { cents: 1 })).toMatchObject({ code: 400 })
  expect(await call('w1/deposit', undefined, { cents: 1 })).toMatchObject({ code: 400 })

  const random = createRandom(1)
  const anyWallet = () => WALLETS[randomInteger(random, 0, WALLETS.length - 1)]!
  const expected = Object.fromEntries(WALLETS.map((id) => [id, DEPOSIT]))
  const failures: unknown[] = []
  let [begun, isPaying] = [0, true]
  async function keepPaying(): Promise<void> {
    while (isPaying) {
      const [from, to, cents, key] = [anyWallet(), anyWallet(), randomInteger(random, 1, 9), `${++begun}`]
      const pay = () => call(`${from}/transfer`, key, { to, cents }).catch((error) => ({ code: 0, error }))
      const [first, second] = await Promise.all(cents === 1 ? [pay(), pay()] : [pay()])
      if (first.code !== 200 || (second && JSON.stringify(first) !== JSON.stringify(second)))
        failures.push({ key, first, second })
      expected[from]! -= cents
      expected[to === CLOSED ? from : to]! += cents
    }
  }
  const callers = Array.from({ length: CALLERS }, keepPaying)
  async function afterTransfers(): Promise<void> {
    const count = begun + 50
    await expect.poll(() => begun, { ...PATIENT, interval: 50 }).toBeGreaterThan(count)
  }

  for (const [nodeId, signal] of [['server-2', 'SIGKILL'], ...SERVERS.map((id) => [id, 'SIGTERM'])]) {
    await afterTransfers()
    withdraw(nodeId!)
    expect(await stop(nodeId!, signal as NodeJS.Signals)).toBe(signal === 'SIGTERM' ? 0 : null)
    await start(nodeId!)
  }
  await afterTransfers()
  freeze('server-1')
  withdraw('server-1')
  await afterTransfers()
  isPaying = false
  await Promise.all(callers)

  expect(failures).toEqual([])
  const balances = () => Promise.all(WALLETS.map(async (id) => [id, (await call(id)).cents]))
  await expect.poll(async () => Object.fromEntries(await balances()), PATIENT).toEqual(expected)
})
