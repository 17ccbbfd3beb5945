/** Kubernetes discovery and `kubernetesSite` against a fake API server. */

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { notesOf, terminatingOf } from '../../src/discovery/endpoint-notes.js'
import {
  type KubernetesDiscoveryOptions,
  kubernetesDiscovery,
  kubernetesSite,
} from '../../src/discovery/index.js'
import { DISCOVERY_LIMITS } from '../../src/discovery/limits.js'
import { CORE_LIMITS } from '../../src/membership/model/limits.js'
import { Authority } from '../transport/tls-certificates.js'
import { HAS_IPV6, KubernetesApi, NAMESPACE } from './kubernetes-api.js'

const forever = new AbortController().signal
const authority = new Authority('kubernetes')
const tls = authority.issue({ hosts: ['127.0.0.1'] })
let api: KubernetesApi

beforeEach(async () => {
  api = await KubernetesApi.start(tls)
})
afterEach(() => {
  api.close()
  vi.useRealTimers()
  vi.unstubAllEnvs()
})

const discovery = (options: Partial<KubernetesDiscoveryOptions> = {}) =>
  kubernetesDiscovery({ service: 'orders', server: api.address, accountFolder: api.account, ...options })

const endpoint = (address: string, conditions: object = { ready: true }) => ({
  addresses: [address],
  conditions,
})
const PORTS = [
  { name: 'cluster', port: 7355, protocol: 'TCP' },
  { name: 'management', port: 7626, protocol: 'TCP' },
]
const slice = (
  endpoints: readonly object[] | null,
  addressType = 'IPv4',
  ports: object[] | null = PORTS,
) => ({
  addressType,
  endpoints,
  ports,
})

describe('the site of a pod', () => {
  const site = (timeoutMs = 60_000) =>
    kubernetesSite({
      service: 'orders',
      server: api.address,
      accountFolder: api.account,
      pod: 'orders-1',
      timeoutMs,
    })
  const pod = (name: string, where: object, terminating = false) => ({
    ...endpoint('10.0.0.1', { ready: false, terminating }),
    targetRef: { kind: 'Pod', name },
    ...where,
  })

  test('is waited for until the service lists it, and not taken from the pod that it replaces', async () => {
    const others = [
      pod('orders-0', { zone: 'a', nodeName: 'm0' }),
      pod('orders-1', { zone: 'b', nodeName: 'm1' }, true),
    ]
    api.slices.set('orders', [slice(others)])
    await expect(site(50)).rejects.toMatchObject({
      code: 'ERR_SKEIN_DISCOVERY',
      message: expect.stringContaining('pod orders-1 is not known'),
    })
    const found = site()
    api.slices.set('orders', [slice([...others, pod('orders-1', { zone: 'c', nodeName: 'm2' })])])
    expect(await found).toEqual({ zone: 'c', host: 'm2' })
  })

  test('may lack a zone, and long host names are shortened to distinct ones', async () => {
    const hosts = new Set<string | undefined>()
    for (const end of ['1', '2']) {
      api.slices.set('orders', [slice([pod('orders-1', { nodeName: 'm'.repeat(200) + end })])])
      const { zone, host } = await site()
      expect([zone, host?.length]).toEqual([undefined, CORE_LIMITS.siteNameBytesMax])
      hosts.add(host)
    }
    expect(hosts.size).toBe(2)
  })
})

describe('the pods of a service', () => {
  test('count whether ready or not, until they are being terminated', async () => {
    const one = endpoint('10.0.0.1', { ready: false, serving: false, terminating: false })
    const gone = endpoint('10.0.0.3', { ready: false, serving: true, terminating: true })
    api.slices.set('orders', [slice([one, endpoint('10.0.0.2'), gone]), slice([endpoint('10.0.0.2')])])
    api.slices.set('others', [slice([endpoint('10.0.9.9')])])
    expect(await discovery().lookup(forever)).toEqual([{ host: '10.0.0.1' }, { host: '10.0.0.2' }])
    expect(await discovery({ portName: 'management', namespace: NAMESPACE }).lookup(forever)).toEqual([
      { host: '10.0.0.1', port: 7626 },
      { host: '10.0.0.2', port: 7626 },
    ])
  })

  test('tell routers which are not ready, also if the service publishes those', async () => {
    const conditions = [{}, { ready: true }, { ready: false }, { ready: true, serving: false }]
    api.slices.set('orders', [slice(conditions.map((each, at) => endpoint(`10.0.0.${at + 1}`, each)))])
    const points = await discovery().lookup(forever)
    expect(points.map((point) => notesOf(point).isUnready)).toEqual([false, false, true, true])
  })

  test('serve while they are being terminated, unless the slice says otherwise', async () => {
    const conditions = [{ terminating: true }, { terminating: true, serving: false }]
    api.slices.set('orders', [slice(conditions.map((each, at) => endpoint(`10.0.0.${at + 1}`, each)))])
    expect(terminatingOf(await discovery().lookup(forever))).toEqual([{ host: '10.0.0.1' }])
  })

  test('count once when they have addresses of both families', async () => {
    api.slices.set('orders', [slice([endpoint('fd00::1')], 'IPv6'), slice([endpoint('10.0.0.1')])])
    expect(await discovery().lookup(forever)).toEqual([{ host: '10.0.0.1' }])
    api.slices.set('orders', [slice([endpoint('fd00::1')], 'IPv6'), slice(null, 'IPv4', null)])
    expect(await discovery().lookup(forever)).toEqual([{ host: 'fd00::1' }])
  })

  test('may be none', async () => {
    expect(await discovery({ portName: 'management' }).lookup(forever)).toEqual([])
  })

  test('come in pages, over one connection', async () => {
    const hosts = Array.from({ length: 2 * DISCOVERY_LIMITS.slicesPerPage + 1 }, (_, i) => `10.0.0.${i}`)
    api.slices.set(
      'orders',
      hosts.map((host) => slice([endpoint(host)])),
    )
    expect((await discovery().lookup(forever)).map(({ host }) => host)).toEqual(hosts)
    expect([api.requests, api.connections]).toEqual([3, 1])
  })

  test('without the named port are skipped, and the lookup fails if no pod has it', async () => {
    api.slices.set('orders', [slice([endpoint('10.0.0.1')]), slice([endpoint('10.0.0.2')], 'IPv4', null)])
    expect(await discovery({ portName: 'cluster' }).lookup(forever)).toEqual([
      { host: '10.0.0.1', port: 7355 },
    ])
    const wrong = discovery({ portName: 'managment' }).lookup(forever)
    await expect(wrong).rejects.toThrow('no port named managment; it has cluster, management')
  })
})

describe('a pod is identified by its uid', () => {
  const pod = (uid: string, address: string, conditions?: object) => ({
    ...endpoint(address, conditions),
    targetRef: { kind: 'Pod', name: 'orders', uid },
  })
  const hosts = async (options?: Partial<KubernetesDiscoveryOptions>) =>
    (await discovery(options).lookup(forever)).map(({ host }) => host).sort()

  test('it counts once, whichever families it has', async () => {
    api.slices.set('orders', [
      slice([pod('both', 'fd00::1'), pod('six', 'fd00::2')], 'IPv6'),
      slice([pod('both', '10.0.0.1'), pod('four', '10.0.0.3')]),
    ])
    expect(await hosts()).toEqual(['10.0.0.1', '10.0.0.3', 'fd00::2'])
    expect(await hosts({ family: 'IPv6' })).toEqual(['10.0.0.3', 'fd00::1', 'fd00::2'])
  })

  test('it is excluded once any slice marks it as terminating, and its successor at that address counts', async () => {
    const old = [
      slice([pod('old', 'fd00::1')], 'IPv6'),
      slice([pod('old', '10.0.0.1', { terminating: true })]),
    ]
    api.slices.set('orders', old)
    expect(await hosts()).toEqual([])
    api.slices.set('orders', [...old, slice([pod('new', '10.0.0.1')])])
    expect(await hosts()).toEqual(['10.0.0.1'])
  })

  test('endpoints that refer to the same non-pod object stay distinct', async () => {
    const targetRef = { kind: 'Service', uid: 'one' }
    api.slices.set('orders', [
      slice(['10.0.0.1', '10.0.0.2'].map((host) => ({ ...endpoint(host), targetRef }))),
    ])
    expect(await hosts()).toEqual(['10.0.0.1', '10.0.0.2'])
  })
})

test.skipIf(!HAS_IPV6)(
  'an API at an IPv6 address is found through the environment, and its certificate checked',
  async () => {
    const lookUp = async (hosts: readonly string[]) => {
      const six = await KubernetesApi.start(authority.issue({ hosts }), '::1')
      onTestFinished(() => six.close())
      vi.stubEnv('KUBERNETES_SERVICE_HOST', '::1')
      vi.stubEnv('KUBERNETES_SERVICE_PORT', six.address.split(':').at(-1))
      return kubernetesDiscovery({ service: 'orders', accountFolder: six.account }).lookup(forever)
    }
    expect(await lookUp(['kubernetes.default', '::1'])).toEqual([])
    await expect(lookUp(['kubernetes.default', '::2'])).rejects.toThrow('does not match certificate')
  },
)

test('an intermediate authority in ca.crt is trusted, and other children of its root are not', async () => {
  const own = await KubernetesApi.start(new Authority('cluster', authority).issue({ hosts: ['127.0.0.1'] }))
  onTestFinished(() => own.close())
  const lookUp = (server: string) => discovery({ server, accountFolder: own.account }).lookup(forever)
  expect(await lookUp(own.address)).toEqual([])
  await expect(lookUp(api.address)).rejects.toThrow('cannot reach the Kubernetes API')
  expect(api.requests).toBe(0)
})

describe('Retry-After', () => {
  const NOW = 'Sun, 01 Mar 2026 12:00:00 GMT'
  /** Fails one lookup. Returns a function that advances the clock and looks up again. */
  const refuse = async (status: number, after: string) => {
    vi.useFakeTimers({ toFake: ['performance', 'Date'], now: Date.parse(NOW) })
    const same = discovery()
    api.instead = (_request, response) => response.writeHead(status, { 'retry-after': after }).end('Too many')
    await expect(same.lookup(forever)).rejects.toThrow(`answers ${status}`)
    api.instead = undefined
    return (ms: number) => {
      vi.advanceTimersByTime(ms)
      return same.lookup(forever)
    }
  }

  test.each([
    [429, '8', 8],
    [503, '1', 1],
    [429, 'Sun, 01 Mar 2026 12:00:20 GMT', 20],
    [429, '86400', 60],
  ])('%i with %s: lookups back off for %i s', async (status, after, seconds) => {
    const lookUpAfter = await refuse(status, after)
    await expect(lookUpAfter(seconds * 1000 - 1)).rejects.toMatchObject({
      reason: 'unavailable',
      message: expect.stringContaining(`backing off for ${seconds} s`),
    })
    expect(api.requests).toBe(1)
    expect(await lookUpAfter(1)).toEqual([])
  })

  test.each([
    [429, 'soon'],
    [429, '-5'],
    [429, '0'],
    [404, '8'],
  ])('%i with %s causes no backoff', async (status, after) => {
    expect(await (await refuse(status, after))(0)).toEqual([])
  })
})

describe('the service account', () => {
  test('is read for every lookup, because its token rotates', async () => {
    const same = discovery()
    expect(await same.lookup(forever)).toEqual([])
    api.rotate('second')
    expect(await same.lookup(forever)).toEqual([])
  })

  test('without permission gets the missing RBAC rule in the error', async () => {
    api.rights.clear()
    const error = await discovery()
      .lookup(forever)
      .catch((caught) => caught)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_DISCOVERY', reason: 'refused' })
    expect(error.message).toContain('resources: ["endpointslices"], verbs: ["list"]')
    expect(error.message).toContain(`namespace ${NAMESPACE}`)
  })

  test('with an invalid token is refused', async () => {
    writeFileSync(join(api.account, 'token'), 'wrong')
    await expect(discovery().lookup(forever)).rejects.toMatchObject({
      reason: 'refused',
      message: expect.stringContaining('401 (Unauthorized)'),
    })
  })

  test('with a missing or empty token is an error', async () => {
    rmSync(join(api.account, 'token'))
    await expect(discovery().lookup(forever)).rejects.toMatchObject({ reason: 'unavailable' })
    writeFileSync(join(api.account, 'token'), '\n')
    await expect(discovery().lookup(forever)).rejects.toMatchObject({ reason: 'malformed' })
  })

  test('does not send its token to an untrusted server', async () => {
    writeFileSync(join(api.account, 'ca.crt'), new Authority('another').pem)
    await expect(discovery().lookup(forever)).rejects.toMatchObject({ reason: 'unavailable' })
    expect(api.requests).toBe(0)
  })
})

describe('a lookup fails on a bad response', () => {
  test.each([
    ['no JSON', '<html>'],
    ['no list', '{}'],
    ['null', 'null'],
    ['no slice', '{"items":[{}]}'],
    ['a broken endpoint', '{"items":[{"addressType":"IPv4","endpoints":[{"addresses":[]}]}]}'],
    ['broken ports', '{"items":[{"addressType":"IPv4","endpoints":[],"ports":[null]}]}'],
    ['an invalid address', '{"items":[{"addressType":"IPv4","endpoints":[{"addresses":["a b"]}]}]}'],
  ])('%s', async (_, body) => {
    api.instead = (_request, response) => response.end(body)
    await expect(discovery().lookup(forever)).rejects.toMatchObject({ reason: 'malformed' })
  })

  test('an error status without a message', async () => {
    api.instead = (_request, response) => response.writeHead(503).end('overloaded')
    await expect(discovery().lookup(forever)).rejects.toMatchObject({
      reason: 'unavailable',
      message: expect.stringMatching(/answers 503$/),
    })
  })

  test('a truncated body', async () => {
    api.instead = (_request, response) => {
      response.writeHead(200, { 'content-length': 100 })
      response.write('{"items":', () => response.destroy())
    }
    await expect(discovery().lookup(forever)).rejects.toMatchObject({ reason: 'unavailable' })
  })

  test('an endless body', async () => {
    const chunk = Buffer.alloc(1024 * 1024, ' ')
    api.instead = (_request, response) => {
      // Node.js 24 fails a write before it sets `destroyed`. Writing again would starve the event loop.
      const more = (error?: Error | null): void => {
        if (!error && !response.destroyed) response.write(chunk, more)
      }
      more()
    }
    await expect(discovery().lookup(forever)).rejects.toMatchObject({ reason: 'tooMuch' })
  })

  test('endless pagination', async () => {
    api.instead = (_request, response) => response.end('{"items":[],"metadata":{"continue":"again"}}')
    await expect(discovery().lookup(forever)).rejects.toMatchObject({ reason: 'tooMuch' })
    expect(api.requests).toBe(DISCOVERY_LIMITS.pagesMax)
  })
})

test.each(['before the answer', 'within it'])('an aborted lookup ends at once, %s', async (when) => {
  const given = new AbortController()
  api.instead = (_request, response) => {
    if (when === 'within it') response.write('{"items":', () => given.abort())
    else given.abort()
  }
  await expect(discovery().lookup(given.signal)).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
})

test('outside a pod, the error names the option to set', async () => {
  vi.stubEnv('KUBERNETES_SERVICE_HOST', undefined)
  const nowhere = kubernetesDiscovery({ service: 'orders', accountFolder: api.account })
  await expect(nowhere.lookup(forever)).rejects.toThrow('Outside a pod, set the option `server`')
})

test.each([
  [{ service: 'Orders' }, 'service'],
  [{ service: 'orders', namespace: '../secrets' }, 'namespace'],
  [{ service: 'orders', family: 6 as never }, 'family'],
  [{ service: 'orders', portname: 'management' }, 'portname'],
])('%j is refused', (options, path) => {
  expect(() => kubernetesDiscovery(options)).toThrow(expect.objectContaining({ path }))
})
