/** The manifests and the discovery against a real Kubernetes API, where `kube-apiserver` and `etcd` are installed. No pod runs. */
import { request } from 'node:https'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { kubernetesDiscovery } from '../../../src/discovery/index.js'
import { freePorts } from '../../../src/lab/live/free-ports.js'
import { Authority } from '../../transport/tls-certificates.js'
import { documents, type Manifest, one } from './manifests.js'
import { areInstalled, Programs } from './programs.js'

const ADMIN = 'token-of-this-test'
const START_MS = 240_000

describe.skipIf(!areInstalled('kube-apiserver', 'etcd'))('a real API server', () => {
  let programs: Programs
  let port = 0
  let ca = ''

  function ask(path: string, body?: object): Promise<{ status: number | undefined; said: string }> {
    const headers = { authorization: `Bearer ${ADMIN}`, 'content-type': 'application/json' }
    const options = {
      host: '127.0.0.1',
      port,
      ca,
      path,
      headers,
      method: body ? 'POST' : 'GET',
      agent: false,
    }
    return new Promise((resolve, reject) => {
      request(options, (response) =>
        resolve(text(response).then((said) => ({ status: response.statusCode, said }))),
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
    const { status, said } = await create(manifest, query)
    expect(status, said).toBe(201)
  }

  beforeAll(async () => {
    programs = new Programs()
    const [api, ...others] = await freePorts(3)
    const [store, peers] = others.map((free) => `http://127.0.0.1:${free}`)
    const tls = new Authority('kubernetes').issue({ hosts: ['127.0.0.1'] })
    const key = programs.write('key.pem', tls.key)
    port = api!
    ca = tls.ca
    programs.write('ca.crt', ca)
    programs.write('namespace', 'default')
    programs.start('etcd', [
      ...['--data-dir=etcd', '--unsafe-no-fsync', '--log-level=error', `--initial-cluster=default=${peers}`],
      ...[`--listen-client-urls=${store}`, `--advertise-client-urls=${store}`],
      ...[`--listen-peer-urls=${peers}`, `--initial-advertise-peer-urls=${peers}`],
    ])
    programs.start('kube-apiserver', [
      ...[`--etcd-servers=${store}`, '--bind-address=127.0.0.1', `--secure-port=${port}`],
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
  afterAll(() => programs.end())

  test('takes every manifest as it is, and would not take a misspelt one', async () => {
    for (const document of documents) await expectCreated(document.toJS(), '&dryRun=All')
    const wrong = one('StatefulSet')
    wrong.spec.template.spec.containers[0].lifecycle = { prestop: {} }
    expect(await create(wrong, '&dryRun=All')).toEqual({
      status: 400,
      said: expect.stringContaining('prestop'),
    })
  })

  test('lets the service account find pods, page by page, once it has the role', async () => {
    await expectCreated(one('ServiceAccount'))
    // Of the pod, too: a StatefulSet is taken with faults for which each of its pods is refused.
    const { metadata, spec } = one('StatefulSet').spec.template
    await expectCreated({ apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, name: 'orders-0' }, spec })
    const { said } = await ask('/api/v1/namespaces/default/serviceaccounts/orders/token', { spec: {} })
    programs.write('token', JSON.parse(said).status.token)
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
