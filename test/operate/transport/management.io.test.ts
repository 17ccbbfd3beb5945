/** The management server and the metrics of a transport without a cluster, on real sockets. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { Deferred } from '../../../src/base/time/deferred.js'
import {
  type CreateTransportOptions,
  createTransport,
  message,
  serveControl,
} from '../../../src/node/index.js'
import { serveManagement } from '../../../src/operate/management/index.js'
import { ROUTES } from '../../../src/operate/management/routes.js'
import { collectCluster } from '../../../src/operate/metrics/index.js'
import { meterCluster } from '../../../src/operate/otel/index.js'

const price = message<{ sku?: string }, number>('price')
const listen = '127.0.0.1:0'

function start(options: CreateTransportOptions = {}) {
  const url = new Deferred<string>()
  const ignore = () => {}
  const info = ({ event }: { event?: { url?: string } }) => event?.url && url.resolve(event.url)
  const logger = { debug: ignore, info, warn: ignore, error: ignore }
  const transport = createTransport({ listen, management: { listen }, logger, ...options })
  onTestFinished(async () => (await transport.catch(() => undefined))?.close())
  const get = async (path: string, init?: RequestInit) => {
    const response = await fetch(`${await url.promise}${path}`, init)
    return { status: response.status, text: await response.text() }
  }
  return { transport, get, url: url.promise }
}

it('is ready from the end of setup until the start of the shutdown', async () => {
  const [setUp, received, finished] = [new Deferred<void>(), new Deferred<void>(), new Deferred<number>()]
  const { transport, get } = start({
    setup: (instance) => {
      instance.handle(price, () => {
        received.resolve()
        return finished.promise
      })
      return setUp.promise
    },
  })
  const statuses = () =>
    Promise.all(['alive', 'startup', 'ready'].map(async (check) => (await get(`/health/${check}`)).status))
  expect(await statuses()).toEqual([200, 503, 503])
  setUp.resolve()
  const service = await transport
  expect(await statuses()).toEqual([200, 200, 200])

  const response = (await start().transport).request(service.address, price, {})
  await received.promise
  const stopped = service.shutdown()
  expect(await statuses()).toEqual([200, 200, 503])
  expect((await get('/health/ready')).text).toContain('shutting down')
  finished.resolve(1)
  await Promise.all([response, stopped])
  await expect(get('/health/alive')).rejects.toThrow('fetch failed')
})

it('serves the calls of both ends, and the instances of a router', async () => {
  const served = start({ setup: (instance) => instance.handle(price, ({ sku }) => sku!.length) })
  const calling = start({ listen: undefined })
  const peer = `127.0.0.1:${(await served.transport).address.port}`
  const router = (await calling.transport).router(peer)
  await router.request(price, { sku: 'pear' })
  await expect(router.request(price, {})).rejects.toThrow()

  const own = `skein_cluster="transport",skein_node="${peer}"`
  const { text } = await served.get('/metrics')
  expect(text).toContain(`skein_ready{${own}} 1`)
  expect(text).toContain(`skein_call_duration_seconds_count{${own},direction="in",type="price",unit=""} 2`)
  expect(text).toContain(`direction="in",type="price",unit="",code="ERR_SKEIN_REMOTE_ERROR"} 1`)
  expect(text).not.toContain('skein_members')

  const lines = (await calling.get('/metrics')).text.replace(/skein_cluster="\w+",skein_node="[^"]+",/g, '')
  const instance = `router="${peer}",peer="${peer}"`
  expect(lines).toContain('skein_call_duration_seconds_count{direction="out",type="price",unit=""} 2')
  expect(lines).toContain(`skein_router_instances{router="${peer}",state="available"} 1`)
  expect(lines).toContain(`skein_instance_state{${instance},state="available"} 1`)
  expect(lines).toContain(`skein_instance_call_duration_seconds_count{${instance}} 2`)
  expect(lines).toContain(`skein_instance_call_errors_total{${instance}} 1`)
})

it('says which routes need a cluster', async () => {
  const { get } = start()
  for (const [path, { GET }] of Object.entries(ROUTES)) {
    const { status, text } = await get(path.replace(/\{.*/, 'x'), { method: GET ? 'GET' : 'POST' })
    if (/^\/(health|metrics|openapi|transport|assets|cluster\/calls|$)/.test(path))
      expect(text).not.toContain('this route needs a cluster')
    else expect([path, status, text]).toEqual([path, 501, expect.stringContaining('needs a cluster')])
  }
})

it('leaves nothing running if the management port is taken, or its options are wrong', async () => {
  const taken = new URL(await start().url).host
  const setup = vi.fn()
  await expect(start({ management: { listen: taken }, setup }).transport).rejects.toMatchObject({
    code: 'ERR_SKEIN_MANAGEMENT',
  })
  await expect(start({ management: { tls: true }, setup }).transport).rejects.toThrow('management.tls')
  expect(setup).not.toHaveBeenCalled()
})

it('accepts a transport in each function, or says what it needs', async () => {
  const transport = await start({ management: undefined }).transport
  const { url } = await serveManagement(transport, { listen })
  expect((await fetch(`${url}/health/ready`)).status).toBe(200)
  const { registry } = collectCluster(transport)
  await expect(serveControl(transport as never)).rejects.toThrow('need a cluster')
  for (const call of [collectCluster, meterCluster, serveManagement, serveControl])
    await expect(async () => call({} as never)).rejects.toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION' })

  await transport.close()
  expect(await registry.metrics()).toMatch(/^skein_ready\{.*\} 0$/m)
  await expect(fetch(`${url}/health/alive`)).rejects.toThrow('fetch failed')
})

it('shows only the latest of the transports that had one address', async () => {
  const first = await start({ management: undefined }).transport
  const { registry } = collectCluster(first)
  await first.close()
  const address = `127.0.0.1:${first.address.port}`
  collectCluster(await start({ management: undefined, advertise: address }).transport, { registry })
  expect((await registry.metrics()).match(/^skein_ready\{.*/gm)).toEqual([expect.stringMatching(/ 1$/)])
})
