/**
 * The manifests, discovery and the Lease arbiter against a real Kubernetes API. No pod runs. Skipped unless
 * `kube-apiserver` and `etcd` are installed.
 */
import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:https'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { kubernetesDiscovery } from '../../../src/discovery/index.js'
import { kubernetesLease } from '../../../src/integrations/arbiters/index.js'
import { arbiterContract } from '../../integrations/arbiters/contract.js'
import { type Etcd, startEtcd } from '../../integrations/arbiters/etcd.js'
import { reservePorts } from '../../support/ports.js'
import { Authority } from '../../transport/tls-certificates.js'
import { documents, type Manifest, one, persistentDocuments } from './manifests.js'
import { areInstalled, Programs } from './programs.js'

const ADMIN = 'token-of-this-test'
const START_MS = 240_000

describe.skipIf(!areInstalled('kube-apiserver', 'etcd'))('a real API server', () => {
  let programs: Programs
  let etcd: Etcd
  let server: ChildProcess
  let port = 0
  let ca = ''

  function ask(
    path: string,
    body?: object,
    method = body ? 'POST' : 'GET',
  ): Promise<{ status: number | undefined; reply: string }> {
    const headers = { authorization: `Bearer ${ADMIN}`, 'content-type': 'application/json' }
    const options = {
      host: '127.0.0.1',
      port,
      ca,
      allowPartialTrustChain: true,
      path,
      headers,
      method,
      agent: false,
    }
    return new Promise((resolve, reject) => {
      request(options, (response) =>
        resolve(text(response).then((reply) => ({ status: response.statusCode, reply }))),
      )
        .on('error', reject)
        .end(JSON.stringify(body))
    })
  }

  function create(manifest: Manifest, query = '') {
    const { apiVersion, kind } = manifest
    const group = apiVersion === 'v1' ? 'api/v1' : `apis/${apiVersion}`
    return ask(`/${group}/namespaces/default/${kind.toLowerCase()}s?fieldValidation=Strict${query}`, manifest)
  }

  async function expectCreated(manifest: Manifest, query?: string): Promise<void> {
    const { status, reply } = await create(manifest, query)
    expect(status, reply).toBe(201)
  }

  beforeAll(async () => {
    programs = new Programs()
    etcd = await startEtcd()
    const [api] = await reservePorts(1)
    const tls = new Authority('kubernetes', new Authority('root')).issue({ hosts: ['127.0.0.1'] })
    const key = programs.write('key.pem', tls.key)
    port = api!
    ca = tls.ca
    programs.write('ca.crt', ca)
    programs.write('namespace', 'default')
    server = programs.start('kube-apiserver', [
      ...[`--etcd-servers=${etcd.endpoints[0]}`, '--bind-address=127.0.0.1', `--secure-port=${port}`],
      ...['--advertise-address=127.0.0.1', '--endpoint-reconciler-type=none'],
      ...[`--tls-cert-file=${programs.write('cert.pem', tls.cert)}`, `--tls-private-key-file=${key}`],
      ...[`--service-account-key-file=${key}`, `--service-account-signing-key-file=${key}`],
      ...[
        '--service-account-issuer=test',
        '--service-cluster-ip-range=10.96.0.0/24',
        '--authorization-mode=RBAC',
      ],
      `--token-auth-file=${programs.write('tokens.csv', `${ADMIN},admin,1,system:masters\n`)}`,
    ])
    await programs.until(async () => {
      expect((await ask('/readyz')).status).toBe(200)
      expect((await ask('/api/v1/namespaces/default')).status).toBe(200)
    }, START_MS)
  }, START_MS + 20_000)
  afterAll(() => Promise.all([programs.end(), etcd.end()]))

  test('accepts every manifest, and rejects a misspelt field', async () => {
    for (const document of [...documents, ...persistentDocuments])
      await expectCreated(document.toJS(), '&dryRun=All')
    const wrong = one('StatefulSet')
    wrong.spec.template.spec.containers[0].lifecycle = { prestop: {} }
    expect(await create(wrong, '&dryRun=All')).toEqual({
      status: 400,
      reply: expect.stringContaining('prestop'),
    })
  })

  test('accepts the volume claim and the pod that the persistent StatefulSet creates', async () => {
    const { template, volumeClaimTemplates } = one('StatefulSet', persistentDocuments).spec
    const [claim] = volumeClaimTemplates
    const claimName = `${claim.metadata.name}-orders-0`
    const metadata = { ...claim.metadata, name: claimName }
    await expectCreated({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec: claim.spec })
    // The next test creates the manifest's own account.
    await expectCreated({ apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'persistent' } })
    const spec = { ...template.spec, serviceAccountName: 'persistent' }
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'persistent-0' }, spec }
    expect((await create(pod, '&dryRun=All')).status, 'a mount without its volume').toBe(422)
    spec.volumes.push({ name: claim.metadata.name, persistentVolumeClaim: { claimName } })
    await expectCreated(pod, '&dryRun=All')
  })

  test('lets the service account find pods, page by page, once it has the role', async () => {
    await expectCreated(one('ServiceAccount'))
    // Validate the pod too: the API accepts some StatefulSets whose pods it would reject.
    const { metadata, spec } = one('StatefulSet').spec.template
    await expectCreated({ apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, name: 'orders-0' }, spec })
    const { reply } = await ask('/api/v1/namespaces/default/serviceaccounts/orders/token', { spec: {} })
    programs.write('token', JSON.parse(reply).status.token)
    const discovery = kubernetesDiscovery({
      service: 'orders',
      portName: 'management',
      server: `127.0.0.1:${port}`,
      accountFolder: programs.folder,
    })
    const lookUp = () => discovery.lookup(new AbortController().signal)
    await expect(lookUp()).rejects.toThrow(/answers 403 .*bind a Role/)
    for (const kind of ['Role', 'RoleBinding']) await expectCreated(one(kind))
    expect(await programs.until(lookUp)).toEqual([])

    const both = Array.from({ length: 12 }, (_, i) => [`10.0.0.${i + 1}`, `fd00::${i + 1}`])
    const pods = [...both, ['fd00::99']]
    for (const [i, addresses] of pods.entries())
      for (const address of addresses) await expectCreated(sliceOf(`orders-${i}`, address))
    expect(new Set(await lookUp())).toEqual(new Set(pods.map(([host]) => ({ host, port: 7626 }))))
  })

  // These use the service account and the Role that the previous test created from the manifest.
  describe('the Lease arbiter', () => {
    const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases'
    const open = (options = {}) =>
      kubernetesLease({
        name: 'orders',
        server: `127.0.0.1:${port}`,
        accountFolder: programs.folder,
        timeoutMs: 30_000,
        ...options,
      })
    const erase = () =>
      Promise.all(['orders', 'orders.downing'].map((name) => ask(`${LEASES}/${name}`, undefined, 'DELETE')))
    beforeEach(erase)

    arbiterContract(open, erase)

    test('names the missing RBAC rule', async () => {
      await expect(open({ name: 'other' }).read()).rejects.toMatchObject({
        code: 'ERR_SKEIN_ARBITER',
        retryable: false,
        message: expect.stringContaining('resources: ["leases"], verbs: ["get", "create", "update"]'),
      })
    })

    test('does not take over the Lease of another program', async () => {
      await expectCreated({
        apiVersion: 'coordination.k8s.io/v1',
        kind: 'Lease',
        metadata: { name: 'orders' },
      })
      await expect(open().read()).rejects.toThrow('skein did not create it')
    })

    test('stores values up to the annotation limit, and refuses larger ones', async () => {
      const write = (bytes: number) => open().compareAndSwap(undefined, randomBytes(bytes).toString('base64'))
      await expect(write(200_000)).rejects.toThrow('Nothing was written. Use etcdLease()')
      expect(await write(190_000)).toBeDefined()
    })

    test('fails while the server is silent, recovers, and fails when it is down', async () => {
      const arbiter = open({ timeoutMs: 500 })
      server.kill('SIGSTOP')
      await expect(arbiter.read()).rejects.toThrow('no response within 500 ms')
      await expect(arbiter.compareAndSwap(undefined, '1')).rejects.toMatchObject({ retryable: true })
      server.kill('SIGCONT')
      await programs.until(() => arbiter.read())
      server.kill('SIGKILL')
      await once(server, 'exit')
      await expect(open({ timeoutMs: 2000 }).read()).rejects.toThrow(
        /cannot reach the Kubernetes API .*ECONNREFUSED/,
      )
    })
  })
})

function sliceOf(pod: string, address: string): Manifest {
  return {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: { generateName: 'orders-', labels: { 'kubernetes.io/service-name': 'orders' } },
    addressType: address.includes(':') ? 'IPv6' : 'IPv4',
    endpoints: [{ addresses: [address], targetRef: { kind: 'Pod', name: pod, uid: pod } }],
    ports: [{ name: 'management', port: 7626 }],
  }
}
