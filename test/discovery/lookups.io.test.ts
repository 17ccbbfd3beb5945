/** Repeated lookups: which state is cached, and which resources are released. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { getEventListeners } from 'node:events'
import { statSync, unwatchFile, watchFile } from 'node:fs'
import type { ClientRequest } from 'node:http'
import { join } from 'node:path'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { aggregateDiscovery } from '../../src/discovery/aggregate.js'
import type { Discovery } from '../../src/discovery/discovery.js'
import { dnsDiscovery } from '../../src/discovery/dns.js'
import { fileDiscovery } from '../../src/discovery/file.js'
import { contactPointsOf, kubernetesDiscovery, readPage } from '../../src/discovery/kubernetes.js'
import { staticDiscovery } from '../../src/discovery/static.js'
import { folderForTest } from '../support/folders.js'
import { Authority } from '../transport/tls-certificates.js'
import { KubernetesApi } from './kubernetes-api.js'
import { NameServer } from './name-server.js'

const forever = new AbortController().signal

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllEnvs()
})

describe('an aggregate', () => {
  it('keeps the newest answer of a part for a minute from when it was given', async () => {
    vi.useFakeTimers({ toFake: ['performance'] })
    const lookup = vi.fn<Discovery['lookup']>().mockRejectedValue(new Error('lookup failed'))
    const all = aggregateDiscovery([{ name: 'part', lookup }])
    for (const host of ['a', 'b']) {
      lookup.mockResolvedValueOnce([{ host }])
      await all.lookup(forever)
      vi.advanceTimersByTime(59_999)
      expect(await all.lookup(forever)).toEqual([{ host }])
      await expect(all.lookup(AbortSignal.abort('why'))).rejects.toMatchObject({
        code: 'ERR_SKEIN_ABORTED',
        cause: 'why',
        retryable: true,
      })
      vi.advanceTimersByTime(1)
      await expect(all.lookup(forever)).rejects.toThrow('lookup failed')
    }
  })

  it('has sixteen parts at most, each with a name, and stops watching all of them', () => {
    const stop = vi.fn()
    const parts = Array.from({ length: 17 }, () => ({
      ...staticDiscovery(['a', 'b', 'c']),
      watch: () => stop,
    }))
    expect(() => aggregateDiscovery(parts)).toThrow('parts')
    expect(() => aggregateDiscovery([{ lookup: async () => [] } as unknown as Discovery])).toThrow('parts')
    aggregateDiscovery(parts.slice(1)).watch?.(() => {})()
    expect([stop.mock.calls.length, parts[0]?.name]).toEqual([16, 'static a, b, c'])
  })
})

it('deleting the file reports no change, and watchers stop independently', () => {
  const folder = folderForTest()
  const file = join(folder, 'nodes')
  onTestFinished(() => {
    unwatchFile(file)
  })
  const [first, second] = [vi.fn(), vi.fn()]
  const stop = fileDiscovery(file).watch?.(first)
  fileDiscovery(file).watch?.(second)
  // Node.js shares one watcher per path.
  const watcher = watchFile(file, () => {})
  const look = (nlink: number) => watcher.emit('change', { ...statSync(folder), nlink })
  look(0)
  look(1)
  stop?.()
  look(1)
  expect([first.mock.calls.length, second.mock.calls.length]).toEqual([1, 2])
})

it('DNS leaves no listener on the signal, and is not asked once that has fired', async () => {
  const server = await NameServer.start()
  onTestFinished(() => server.close())
  const discovery = dnsDiscovery({
    name: 'orders',
    type: 'SRV',
    servers: [server.address],
    timeoutMs: 60_000,
  })
  await expect(discovery.lookup(AbortSignal.abort())).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
  await discovery.lookup(forever)
  expect(new Set(server.questions)).toEqual(new Set(['SRV orders udp']))
  server.respond = () => ({ code: 'refused' })
  await expect(discovery.lookup(forever)).rejects.toMatchObject({
    retryable: true,
    cause: { code: 'EREFUSED' },
  })
  expect(getEventListeners(forever, 'abort')).toEqual([])
})

describe('Kubernetes', () => {
  const tls = new Authority('kubernetes').issue({ hosts: ['127.0.0.1'] })

  async function rig() {
    const api = await KubernetesApi.start(tls)
    const requests: ClientRequest[] = []
    const note = (message: unknown) => void requests.push((message as { request: ClientRequest }).request)
    subscribe('http.client.request.start', note)
    onTestFinished(() => {
      api.close()
      unsubscribe('http.client.request.start', note)
    })
    vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1')
    vi.stubEnv('KUBERNETES_SERVICE_PORT', api.address.split(':')[1])
    return {
      api,
      requests,
      discovery: kubernetesDiscovery({ service: 'orders', namespace: 'other', accountFolder: api.account }),
    }
  }

  it('uses the in-cluster address and the given namespace, and closes the connection', async () => {
    const { api, discovery, requests } = await rig()
    api.instead = (_, response) => response.end('{"items":[],"metadata":{"continue":""}}')
    expect([await discovery.lookup(forever), discovery.name]).toEqual([[], 'kubernetes other/orders'])
    expect(requests.map(({ path, socket }) => [path, socket?.destroyed])).toEqual([
      [expect.stringContaining('/namespaces/other/'), true],
    ])
  })

  it('truncates a long error message', async () => {
    const { api, discovery } = await rig()
    api.instead = (_, response) => response.writeHead(500).end(JSON.stringify({ message: 'x'.repeat(501) }))
    await expect(discovery.lookup(forever)).rejects.toThrow(/\(x{500}\)$/)
  })

  it('times out after ten seconds of silence', async () => {
    const { api, discovery, requests } = await rig()
    api.instead = () => requests[0]?.socket?.emit('timeout')
    await expect(discovery.lookup(forever)).rejects.toThrow('silent for 10000 ms')
  })

  it.each([
    { endpoints: {} },
    { endpoints: [null] },
    { endpoints: [{ addresses: [] }] },
    { endpoints: [{ addresses: 'a' }] },
    { ports: {} },
    { ports: [1] },
  ])('rejects a slice with %j', (change) => {
    expect(() =>
      readPage('k', { items: [{ addressType: 'IPv4' }, { addressType: 'IPv4', ...change }] }),
    ).toThrow('not a JSON list')
  })

  it('gives the first address of a pod, and no port that was not asked for', () => {
    const slice = (addressType: 'IPv4' | 'FQDN', ...addresses: string[]) => ({
      addressType,
      endpoints: [{ addresses }],
      ports: [{ port: 80 }],
    })
    expect(
      contactPointsOf('k', [slice('IPv4', '10.0.0.1', '10.0.0.2'), slice('FQDN', 'a')], {
        portName: undefined,
        family: 'IPv4',
      }),
    ).toEqual([{ host: '10.0.0.1' }, { host: 'a' }])
  })
})
