/** `kubernetesLease` against an API server that fails in the ways of a busy or restarting one. */
import { execFileSync } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { open as openFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { kubernetesLease } from '../../../src/integrations/arbiters/index.js'
import { KubernetesApi } from '../../discovery/kubernetes-api.js'
import { Authority } from '../../transport/tls-certificates.js'

type Fault = (request: IncomingMessage, response: ServerResponse) => unknown

const tls = new Authority('kubernetes').issue({ hosts: ['127.0.0.1', 'localhost'] })
let api: KubernetesApi
let token: string
/** Each takes the place of the next response. */
let faults: Fault[]
let lease: { metadata: { resourceVersion: string } } | undefined

const send = (response: ServerResponse, status: number, body: object, headers = {}) =>
  void response.writeHead(status, headers).end(JSON.stringify(body))
const status =
  (code: number, headers = {}): Fault =>
  (_, response) =>
    send(response, code, { message: `fault ${code}` }, headers)

async function serve(request: IncomingMessage): Promise<[number, object]> {
  if (request.headers.authorization !== `Bearer ${token}`) return [401, {}]
  if (request.method === 'GET') return lease === undefined ? [404, { reason: 'NotFound' }] : [200, lease]
  const { metadata } = (await json(request)) as { metadata: { resourceVersion?: string } }
  if (metadata.resourceVersion !== lease?.metadata.resourceVersion) return [409, {}]
  const resourceVersion = `${Number(metadata.resourceVersion ?? 0) + 1}`
  lease = { metadata: Object.assign(metadata, { uid: 'uid', resourceVersion }) }
  return [request.method === 'POST' ? 201 : 200, lease]
}
const healthy: Fault = async (request, response) => send(response, ...(await serve(request)))
const losesResponse: Fault = (request, response) => serve(request).then(() => response.destroy())

const open = (options = {}) =>
  kubernetesLease({
    name: 'orders',
    server: api.address,
    accountFolder: api.account,
    timeoutMs: 30_000,
    ...options,
  })

beforeEach(async () => {
  api = await KubernetesApi.start(tls)
  token = 'first'
  faults = []
  lease = undefined
  api.instead = (request, response) => (faults.shift() ?? healthy)(request, response)
})
afterEach(() => api.close())

test.each<[string, Fault]>([
  ['429 with Retry-After', status(429, { 'retry-after': '1' })],
  ['503', status(503)],
  ['a reset connection', (_, response) => response.destroy()],
])('a write succeeds after %s', async (_, fault) => {
  faults = [fault]
  expect(await open().compareAndSwap(undefined, 'value')).toBe('uid/1')
  expect(api.requests).toBe(2)
})

test('a request that gets no response is sent again', async () => {
  faults = [() => {}]
  expect(await open().read()).toBeUndefined()
})

test('a Retry-After beyond the deadline fails at once, and is obeyed by later requests', async () => {
  faults = [status(429, { 'retry-after': '50' })]
  const arbiter = open()
  for (let call = 0; call < 2; call += 1) await expect(arbiter.read()).rejects.toThrow('Retry-After')
  expect(api.requests).toBe(1)
})

test('a denied permission is not retried', async () => {
  faults = [status(403)]
  await expect(open().read()).rejects.toMatchObject({ retryable: false })
  expect(api.requests).toBe(1)
})

test("the caller's abort names the last failure", async () => {
  const controller = new AbortController()
  faults = [status(503), () => controller.abort()]
  await expect(open().read(controller.signal)).rejects.toThrow(/aborted after a failed attempt.*fault 503/)
})

test('a rotated token is read again', async () => {
  const arbiter = open()
  await arbiter.read()
  token = 'second'
  api.rotate(token)
  expect(await arbiter.read()).toBeUndefined()
})

test('a write whose response is lost is no conflict, and the lease is still granted', async () => {
  faults = [losesResponse]
  await expect(open().compareAndSwap(undefined, 'value')).rejects.toThrow('outcome is unknown')
  lease = undefined
  faults = [healthy, losesResponse]
  expect(await open().acquire('a', () => {})).toMatchObject({ granted: true })
})

test('requests on new connections work while every thread of the pool is blocked', async () => {
  const arbiter = open({ server: api.address.replace('127.0.0.1', 'localhost') })
  await arbiter.read()
  // Opening a FIFO blocks a thread until a writer opens it too.
  const fifo = join(api.account, 'fifo')
  execFileSync('mkfifo', [fifo])
  const threads = Number(process.env['UV_THREADPOOL_SIZE'] ?? 4)
  const blocked = Array.from({ length: threads }, () => openFile(fifo, 'r'))
  try {
    faults = [(_, response) => response.destroy()]
    const value = 'large enough to be compressed '.repeat(1000)
    const revision = await arbiter.compareAndSwap(undefined, value)
    expect(await arbiter.read()).toEqual({ value, revision })
  } finally {
    const writer = openSync(fifo, 'r+')
    for (const file of blocked) await (await file).close()
    closeSync(writer)
  }
})
