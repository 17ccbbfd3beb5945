/** Discovery, management, the control socket, metrics and traces. */
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { writeFileSync } from 'node:fs'
import {
  type BootstrapOptions,
  type ControlOptions,
  type ControlSocket,
  type DiagnosticsMessage,
  type JoinOptions,
  joinCluster,
  type ManagementOptions,
  manual,
  type ShellEvent,
  serveControl,
} from 'skein'
import {
  type AggregateDiscoveryOptions,
  aggregateDiscovery,
  type ContactPoint,
  type Discovery,
  type DnsDiscoveryOptions,
  dnsDiscovery,
  type Endpoint,
  type FileDiscoveryOptions,
  fileDiscovery,
  type KubernetesDiscoveryOptions,
  kubernetesDiscovery,
  staticDiscovery,
} from 'skein/discovery'
import {
  MANAGEMENT_PORT,
  type ManagementExtras,
  type ManagementServer,
  type MetricsRegistry,
  openManagement,
  type ManagementOptions as ServerOptions,
  serveManagement,
} from 'skein/management'
import {
  type Metered,
  type MeterOptions,
  meterCluster,
  type Traced,
  type TraceOptions,
  traceClusters,
} from 'skein/otel'
import { type Collected, type CollectOptions, collectCluster } from 'skein/prometheus'
import { LONG_MS, logger, nodes } from './common.js'
import { ofCluster } from './events.js'
import { anyPort } from './options.js'

export async function discovery(): Promise<void> {
  const endpoint: Endpoint = { host: '127.0.0.1', port: 1 }
  writeFileSync('contacts', '127.0.0.1:2\n')
  const file = fileDiscovery('contacts', { intervalMs: 500 } satisfies FileDiscoveryOptions)
  const both = aggregateDiscovery([staticDiscovery([endpoint, '127.0.0.1:3']), file], {
    keepMs: 5000,
  } satisfies AggregateDiscoveryOptions)
  const found = await both.lookup(new AbortController().signal)
  assert.deepEqual(found.map(({ port }) => port).sort(), [1, 2, 3])
  // These are only constructed: their servers do not exist.
  const dns: DnsDiscoveryOptions = {
    name: 'orders.test',
    type: 'A',
    port: MANAGEMENT_PORT,
    servers: ['127.0.0.1:1'],
    timeoutMs: 500,
  }
  const pods: KubernetesDiscoveryOptions = {
    service: 'orders',
    namespace: 'shop',
    portName: 'management',
    server: '127.0.0.1:1',
    accountFolder: 'account',
  }
  for (const { name } of [dnsDiscovery(dns), kubernetesDiscovery(pods)]) assert.equal(typeof name, 'string')

  // Before a node has joined, only this channel reports its port.
  const points: ContactPoint[] = []
  const onEvent = (message: unknown): void => {
    const { cluster, event } = message as DiagnosticsMessage
    if (cluster !== 'found') return
    ofCluster<ShellEvent>(event)
    if (event.type === 'managementListening')
      points.push({ host: '127.0.0.1', port: Number(new URL(event.url).port) })
  }
  subscribe('skein:event', onEvent)
  const own: Discovery = { name: 'own', lookup: async () => [...points], watch: () => () => {} }
  const bootstrap: BootstrapOptions = {
    discovery: own,
    requiredContactPoints: 1,
    contactAllPoints: true,
    newClusterEnabled: true,
    stableMarginMs: 200,
    probeIntervalMs: 100,
    probeTimeoutMs: 10_000,
    lookupIntervalMs: 100,
    timeoutMs: LONG_MS,
  }
  const options: JoinOptions = {
    name: 'found',
    listen: anyPort,
    downing: manual(),
    management: { listen: anyPort },
    bootstrap,
  }
  await using founder = await joinCluster(options)
  unsubscribe('skein:event', onEvent)
  assert.equal(founder.state.members.length, 1)
}

export async function operating(): Promise<void> {
  await using a = await nodes()(1)
  const first: Collected = collectCluster(a)
  first.stop()
  const collected = collectCluster(a, { registry: first.registry } satisfies CollectOptions)
  const registry: MetricsRegistry = collected.registry
  assert.match(await registry.metrics(), /^skein_ready\{.*\} 1$/m)
  collected.stop()

  const options: ManagementOptions = {
    listen: anyPort,
    token: ['sixteen-characters'],
    host: 'http',
    dashboard: false,
    registry,
    logger,
  }
  const server: ManagementServer = await serveManagement(a, options)
  assert.match(await (await fetch(new URL('/metrics', server.url))).text(), /^skein_ready/m)
  assert.deepEqual([server.host, server.port > 0, typeof server.counters()], ['http', true, 'object'])
  await server.close()
  const extras: ManagementExtras = {
    contact: () => ({}),
    bootstrap: () => ({}),
    join: (_seeds) => false,
    dashboard: '<p>mine</p>',
  }
  const controlled = { cluster: () => a, name: { cluster: 'released', nodeId: 'n1' }, leave() {} }
  const opened = await openManagement(
    controlled,
    { listen: anyPort, host: 'http' } satisfies ServerOptions,
    extras,
  )
  await opened.close()

  const control: ControlSocket = await serveControl(a, { path: 'control.sock' } satisfies ControlOptions)
  assert.match(control.path, /control\.sock$/)
  control.close()
}

export async function tracing(): Promise<void> {
  // A stand-in for an SDK, which accepts every call and records its strings.
  const named: unknown[] = []
  const sdk: unknown = new Proxy(() => {}, {
    get: () => sdk,
    apply(_target, _this, [name]) {
      if (typeof name === 'string') named.push(name)
      return sdk
    },
  })
  const tracerProvider = sdk as NonNullable<TraceOptions['tracerProvider']>
  const traced: Traced = traceClusters({ tracerProvider } satisfies TraceOptions)
  await using a = await nodes()(1)
  traced.stop()
  assert.ok(named.includes('skein.join'))
  named.length = 0
  const meterProvider = sdk as NonNullable<MeterOptions['meterProvider']>
  const metered: Metered = meterCluster(a, { meterProvider } satisfies MeterOptions)
  metered.stop()
  assert.ok(named.length > 0)
}
