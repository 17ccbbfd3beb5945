/** `etcdLease` against real etcd processes on loopback. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { type EtcdLeaseOptions, etcdLease } from '../../../src/integrations/arbiters/index.js'
import { Authority } from '../../transport/tls-certificates.js'
import { arbiterContract } from './contract.js'
import { type Etcd, HAS_ETCD, startEtcd } from './etcd.js'

const PREFIX = { key: btoa('/orders'), range_end: btoa('/ordert') }

const open = ({ endpoints }: Etcd, options: Partial<EtcdLeaseOptions> = {}) =>
  etcdLease({ endpoints, key: '/orders', timeoutMs: 30_000, ...options })

async function post({ endpoints }: Etcd, path: string, body: unknown, headers = {}) {
  const response = await fetch(`${endpoints[0]}/v3/${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
    headers,
  })
  expect(response.status).toBe(200)
  return (await response.json()) as { token?: string; leader?: string; header?: { member_id: string } }
}

describe.skipIf(!HAS_ETCD)('one member', () => {
  let etcd: Etcd
  const erase = () => post(etcd, 'kv/deleterange', PREFIX)
  beforeAll(async () => {
    etcd = await startEtcd()
  })
  beforeEach(erase)
  afterAll(() => etcd.end())

  arbiterContract((options) => open(etcd, options), erase)

  test('reads through the Raft log while range requests are blocked', async () => {
    const proxy = createServer(async (request, response) => {
      if (request.url === '/v3/kv/txn')
        response.end(JSON.stringify(await post(etcd, 'kv/txn', await json(request))))
    })
    onTestFinished(() => void proxy.close())
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const arbiter = open(etcd, { endpoints: [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`] })
    expect(await arbiter.read()).toBeUndefined()
    const revision = await arbiter.compareAndSwap(undefined, 'value')
    expect(await arbiter.read()).toEqual({ value: 'value', revision })
  })

  test('a write whose response is lost is not reported as a conflict', async () => {
    const proxy = createServer(async (request, response) => {
      await post(etcd, 'kv/txn', await json(request))
      response.destroy()
    })
    onTestFinished(() => void proxy.close())
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const endpoints = [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, ...etcd.endpoints]
    const arbiter = open(etcd, { endpoints })
    await expect(arbiter.compareAndSwap(undefined, 'mine')).rejects.toThrow('outcome is unknown')
    expect((await arbiter.read())?.value).toBe('mine')
  })
})

test.skipIf(!HAS_ETCD)(
  'passes a member that is silent or down, and does not read without a quorum',
  async () => {
    const etcd = await startEtcd({ members: 3 })
    onTestFinished(etcd.end)
    const [first, second] = etcd.processes
    const revision = await open(etcd).compareAndSwap(undefined, '1')
    first!.kill('SIGSTOP')
    // The remaining members may have to elect a leader.
    const rest = open(etcd, { endpoints: etcd.endpoints.slice(1), timeoutMs: 2000 })
    await vi.waitFor(() => rest.read(), { timeout: 60_000 })
    expect(await open(etcd, { timeoutMs: 6000 }).compareAndSwap(revision, '2')).toBeDefined()

    const impatient = open(etcd, { timeoutMs: 60_000 })
    await expect(impatient.read(AbortSignal.timeout(50))).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
    expect((await impatient.read(AbortSignal.timeout(15_000)))?.value).toBe('2')

    first!.kill('SIGKILL')
    await once(first!, 'exit')
    expect(await open(etcd).compareAndSwap(revision, '3')).toBeUndefined()
    second!.kill('SIGSTOP')
    await expect(open(etcd, { timeoutMs: 1500 }).read()).rejects.toMatchObject({
      code: 'ERR_SKEIN_ARBITER',
      retryable: true,
      message: expect.stringMatching(/ECONNREFUSED.*no response within 1500 ms.*has a quorum/),
    })
  },
)

test.skipIf(!HAS_ETCD)('grants the lease through one endpoint while etcd elects a leader', async () => {
  const etcd = await startEtcd({ members: 3 })
  onTestFinished(etcd.end)
  const statuses = await Promise.all(
    etcd.endpoints.map((url) => post({ ...etcd, endpoints: [url] }, 'maintenance/status', {})),
  )
  const leader = statuses.findIndex(({ header, leader }) => header?.member_id === leader)
  const lease = open(etcd, { endpoints: [etcd.endpoints[(leader + 1) % 3]!] })
  etcd.processes[leader]!.kill('SIGKILL')
  expect(await lease.acquire('a', () => {})).toMatchObject({ granted: true })
})

test.skipIf(!HAS_ETCD)('names compaction as the remedy for a full etcd', async () => {
  const etcd = await startEtcd({ flags: ['--quota-backend-bytes=500000'] })
  onTestFinished(etcd.end)
  const arbiter = open(etcd)
  const fill = async () => {
    let revision: string | undefined
    for (let write = 0; write < 1000; write += 1)
      revision = await arbiter.compareAndSwap(revision, 'x'.repeat(100_000))
  }
  await expect(fill()).rejects.toThrow(/space exceeded.*Compact and defragment/)
})

test.skipIf(!HAS_ETCD)('names a disabled JSON gateway', async () => {
  const etcd = await startEtcd({ hasGateway: false })
  onTestFinished(etcd.end)
  await expect(open(etcd).read()).rejects.toThrow('enable-grpc-gateway: true')
})

test.skipIf(!HAS_ETCD)(
  'verifies the server by an intermediate authority, and sends a client certificate',
  async () => {
    const tls = new Authority('etcd', new Authority('root')).issue({ hosts: ['127.0.0.1'] })
    const etcd = await startEtcd({ tls })
    onTestFinished(etcd.end)
    expect(await open(etcd, { tls }).compareAndSwap(undefined, '1')).toBeDefined()
    for (const partial of [{ ca: tls.ca }, { cert: tls.cert, key: tls.key }])
      await expect(open(etcd, { tls: partial }).read()).rejects.toThrow('Check `endpoints` and `tls`')
  },
)

test.skipIf(!HAS_ETCD)('logs in, replaces a revoked token, and explains a denial', async () => {
  const etcd = await startEtcd()
  onTestFinished(etcd.end)
  const password = 'password of this test'
  for (const name of ['root', 'orders']) {
    await post(etcd, 'auth/user/add', { name, password })
    await post(etcd, 'auth/role/add', { name })
    await post(etcd, 'auth/user/grant', { user: name, role: name })
  }
  await post(etcd, 'auth/role/grant', { name: 'orders', perm: { permType: 'READWRITE', ...PREFIX } })
  await post(etcd, 'auth/enable', {})
  const user = { username: 'orders', password }
  const arbiter = open(etcd, user)
  const revision = await arbiter.compareAndSwap(undefined, '1')
  const { token } = await post(etcd, 'auth/authenticate', { name: 'root', password })
  await post(etcd, 'auth/user/changepw', { name: 'orders', password }, { authorization: token })
  expect(await arbiter.compareAndSwap(revision, '2')).toBeDefined()
  for (const options of [{}, { ...user, password: 'wrong' }, { ...user, key: '/other' }])
    await expect(open(etcd, options).read()).rejects.toMatchObject({
      retryable: false,
      message: expect.stringContaining('Check `username` and `password`'),
    })
})
