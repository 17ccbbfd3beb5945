/** Checks the Kubernetes manifests against the CLI, the management server and discovery. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { type AgentFlags, agentCommand } from '../../../src/cli/agent-command.js'
import { RUNTIME_LIMITS } from '../../../src/cluster/limits.js'
import { kubernetesDiscovery } from '../../../src/discovery/index.js'
import { joinCluster, keepMajority } from '../../../src/node/index.js'
import { type ManagementServer, openManagement } from '../../../src/operate/management/index.js'
import { HAS_IPV6, KubernetesApi } from '../../discovery/kubernetes-api.js'
import { ROOT } from '../../repo/source/tree.js'
import { folderForFile } from '../../support/folders.js'
import { reservePorts } from '../../support/ports.js'
import { Authority } from '../../transport/tls-certificates.js'
import { documents, FOLDER, type Manifest, one, persistentDocuments } from './manifests.js'

const SECRET = 'the secret of this namespace'
const WAIT = { timeout: 30_000, interval: 50 }

const [service, set, budget] = ['Service', 'StatefulSet', 'PodDisruptionBudget'].map((kind) => one(kind))
const pod = set.spec.template
const [container] = pod.spec.containers

/** Expands the container's arguments like the kubelet, and parses them like `skein agent`. */
function flags(ip = '10.0.0.1', given: string[] = container.args): AgentFlags {
  const values: Readonly<Record<string, string>> = { POD_NAME: 'orders-0', POD_NAMESPACE: 'shop', POD_IP: ip }
  const mount = folderForFile()
  writeFileSync(join(mount, 'secret'), SECRET)
  const volume = pod.spec.volumes.find(({ secret }: Manifest) => secret !== undefined)
  const { mountPath } = container.volumeMounts.find(({ name }: Manifest) => name === volume.name)
  const [command, ...args] = given.map((arg: string) =>
    arg
      .replace(mountPath, mount)
      .replace(/\$\((\w+)\)/g, (whole, name) =>
        container.env.some((variable: Manifest) => variable.name === name) ? (values[name] ?? whole) : whole,
      ),
  )
  expect(command).toBe('agent')
  let read: AgentFlags | undefined
  agentCommand()
    .exitOverride()
    .action((given: AgentFlags) => {
      read = given
    })
    .parse(args, { from: 'user' })
  return read as unknown as AgentFlags
}

test('the manifests are valid YAML', () => {
  expect(documents.flatMap(({ errors, warnings }) => [...errors, ...warnings])).toEqual([])
})

test('the persistent manifest differs only in its storage', () => {
  for (const kind of ['ServiceAccount', 'RoleBinding', 'Service', 'PodDisruptionBudget'])
    expect(one(kind, persistentDocuments)).toEqual(one(kind))
  expect(one('Role', persistentDocuments).rules).toEqual(one('Role').rules.slice(0, 1))

  const { spec } = one('StatefulSet', persistentDocuments)
  const { containers, ...podSpec } = spec.template.spec
  const [{ args, env, volumeMounts, ...rest }] = containers
  const [disk, ...mounts] = volumeMounts
  expect(disk.name).toBe(spec.volumeClaimTemplates[0].metadata.name)
  expect(podSpec.securityContext.fsGroup).toBe(podSpec.securityContext.runAsGroup)
  expect(flags(undefined, args)).toMatchObject({ dataDir: `${disk.mountPath}/skein` })
  const withoutDisk = {
    ...rest,
    args: args.filter((arg: string) => !arg.startsWith('--data-dir')),
    env: [...env, { name: 'XDG_STATE_HOME', value: '/tmp' }],
    volumeMounts: mounts,
  }
  expect(withoutDisk).toEqual(container)
  expect({
    ...spec,
    template: { ...spec.template, spec: { ...podSpec, containers: [container] } },
  }).toMatchObject(set.spec)
})

describe('the parts fit together', () => {
  test('all selectors match the pod labels', () => {
    const { labels } = pod.metadata
    expect(service.spec.selector).toEqual(labels)
    expect(set.spec.selector.matchLabels).toEqual(labels)
    expect(budget.spec.selector.matchLabels).toEqual(labels)
    expect(pod.spec.topologySpreadConstraints[0].labelSelector.matchLabels).toEqual(labels)
    expect(set.spec.serviceName).toBe(service.metadata.name)
  })

  test('each namespace has its own cluster name and secret', () => {
    expect(flags()).toMatchObject({ cluster: 'orders.shop', secretFile: [SECRET] })
  })

  test('the ports are those that the node listens on', () => {
    const { listen, advertise, management } = flags()
    const ports: Manifest = Object.fromEntries(
      container.ports.map((port: Manifest) => [port.name, port.containerPort]),
    )
    expect({ listen, advertise, management }).toEqual({
      listen: `[::]:${ports.cluster}`,
      advertise: `[10.0.0.1]:${ports.cluster}`,
      management: `[::]:${ports.management}`,
    })
    for (const { name, port, targetPort } of service.spec.ports)
      expect([port, targetPort]).toEqual([ports[name], name])
  })

  test('all required pods start in parallel, and are discoverable before they are ready', () => {
    expect(set.spec.podManagementPolicy).toBe('Parallel')
    expect(service.spec).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true })
    const { nodeId, discovery, requiredContactPoints } = flags()
    expect(nodeId).toBe('orders-0')
    expect(discovery?.map(({ name }) => name)).toEqual([`kubernetes ${service.metadata.name}`])
    expect(requiredContactPoints).toBe(set.spec.replicas)
  })

  test('it keeps a majority while machines are drained, and a node has time to leave', () => {
    expect(set.spec.replicas - budget.spec.maxUnavailable).toBeGreaterThan(set.spec.replicas / 2)
    // The grace period includes the preStop hook.
    const leftSeconds = pod.spec.terminationGracePeriodSeconds - container.lifecycle.preStop.sleep.seconds
    expect(leftSeconds * 1000).toBeGreaterThan(RUNTIME_LIMITS.leaveTimeoutMs)
  })
})

describe('the discovery', () => {
  let api: KubernetesApi
  beforeAll(async () => {
    api = await KubernetesApi.start(new Authority('kubernetes').issue({ hosts: ['127.0.0.1'] }))
  })
  afterAll(() => api.close())
  const discovery = (portName?: string) => {
    const { name } = service.metadata
    return kubernetesDiscovery({ service: name, portName, server: api.address, accountFolder: api.account })
  }

  test('has exactly the permission that it needs', async () => {
    const { rules, metadata } = one('Role')
    const rights = rules.flatMap(({ apiGroups, resources, verbs }: Manifest) =>
      apiGroups.includes('discovery.k8s.io')
        ? verbs.flatMap((verb: string) => resources.map((resource: string) => `${verb} ${resource}`))
        : [],
    )
    expect(rights).toHaveLength(1)
    api.rights.clear()
    api.rights.add(rights[0])
    expect(await discovery().lookup(new AbortController().signal)).toEqual([])

    const binding = one('RoleBinding')
    expect(binding.roleRef.name).toBe(metadata.name)
    expect(binding.subjects).toEqual([{ kind: 'ServiceAccount', name: one('ServiceAccount').metadata.name }])
    expect(pod.spec.serviceAccountName).toBe(binding.subjects[0].name)
  })

  test.skipIf(!HAS_IPV6).each([
    ['IPv4', '127.0.0.1'],
    ['IPv6', '::1'],
  ])('forms a cluster of %s pods with the addresses of the manifest', async (addressType, ip) => {
    const { listen, advertise, management } = flags(ip)
    const on = (address: string | undefined, port: number) => address!.replace(/\d+$/, String(port))
    const ports = await reservePorts(2)
    const slices = ports.map((port) => ({
      addressType,
      endpoints: [{ addresses: [ip], targetRef: { kind: 'Pod', uid: String(port) } }],
      ports: [{ name: 'management', port }],
    }))
    api.slices.set(service.metadata.name, slices)
    const search = { requiredContactPoints: 2, stableMarginMs: 0, probeIntervalMs: 100 }
    const joining = ports.map(async (port) => {
      const node = await joinCluster({
        name: 'orders',
        secret: SECRET,
        listen: on(listen, 0),
        advertise: on(advertise, 0),
        management: { listen: on(management, port) },
        bootstrap: { discovery: discovery('management'), ...search },
        downing: keepMajority(),
      })
      onTestFinished(() => node.close())
      return node
    })
    const [, node] = await Promise.all(joining)
    const { members } = await node!.until((state) => state.members.length === 2)
    expect(members.map(({ address }) => address.host)).toEqual([ip, ip])
  })

  test('forms a cluster of pods that appear one by one and are not ready', async () => {
    const ports = await reservePorts(set.spec.replicas)
    const appear = (count: number) => {
      const slices = ports.slice(0, count).map((port) => ({
        addressType: 'IPv4',
        endpoints: [{ addresses: ['127.0.0.1'], conditions: { ready: false } }],
        ports: [{ name: 'management', port }],
      }))
      api.slices.set(service.metadata.name, slices)
    }
    appear(1)
    const joining = ports.map((port, i) => {
      const search = { requiredContactPoints: ports.length, stableMarginMs: 200, lookupIntervalMs: 100 }
      return joinCluster({
        name: 'orders',
        nodeId: `orders-${i}`,
        listen: '127.0.0.1:0',
        management: { listen: `127.0.0.1:${port}` },
        bootstrap: { discovery: discovery('management'), probeIntervalMs: 100, ...search },
        downing: keepMajority(),
      })
    })
    const looked = api.requests
    await vi.waitFor(() => expect(api.requests).toBeGreaterThan(looked + ports.length), WAIT)
    appear(ports.length)
    const nodes = await Promise.all(joining)
    const names = ports.map((_, i) => `orders-${i}`)
    await vi.waitFor(() => {
      for (const { state } of nodes) expect(state.members.map(({ nodeId }) => nodeId).sort()).toEqual(names)
    }, WAIT)
    await Promise.all(nodes.map((node) => node.close()))
  })
})

describe('the probes', () => {
  let server: ManagementServer
  beforeAll(async () => {
    const name = { cluster: 'orders', nodeId: 'orders-0' }
    const outside = { name, cluster: () => undefined, leave: () => {} }
    server = await openManagement(outside, { listen: '127.0.0.1:0' })
  })
  afterAll(() => server.close())

  test.each([
    ['startupProbe', 200],
    ['livenessProbe', 200],
    ['readinessProbe', 503],
  ])('%s of a node that has yet to join: %i', async (probe, status) => {
    const { path, port } = container[probe].httpGet
    expect(port).toBe('management')
    expect((await fetch(`${server.url}${path}`)).status).toBe(status)
  })
})

describe('the image', () => {
  const lines = readFileSync(join(FOLDER, 'Dockerfile'), 'utf8').split('\n')
  const argumentsOf = (instruction: string): string[] =>
    lines
      .filter((line) => line.startsWith(`${instruction} `))
      .map((line) => line.slice(instruction.length + 1))
  const { version, bin } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as Manifest

  test('is built from existing files, with the tag that the manifest uses', () => {
    const copied = argumentsOf('COPY').filter((line) => !line.startsWith('--from'))
    const sources = copied.flatMap((line) => line.split(' ').slice(0, -1))
    expect(sources.length).toBeGreaterThan(0)
    expect(sources.filter((source) => !existsSync(join(ROOT, source)))).toEqual([])
    expect(container.image).toBe(`skein:${version}`)
    expect(lines.join('\n')).toContain(`--tag ${container.image}`)
  })

  test('runs the command itself, not as root, so that signals reach it', () => {
    expect(Object.keys(bin)).toContain(JSON.parse(argumentsOf('ENTRYPOINT')[0] as string)[0])
    const { runAsUser, runAsGroup } = pod.spec.securityContext
    expect(argumentsOf('USER')).toEqual([`${runAsUser}:${runAsGroup}`])
  })
})
