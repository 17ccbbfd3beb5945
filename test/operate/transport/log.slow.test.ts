/** What a transport without a cluster logs and reports about its instances, in virtual time. */
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { expect, it } from 'vitest'
import { type CreateTransportOptions, type MessageTransport, message } from '../../../src/node/index.js'
import { collectCluster } from '../../../src/operate/metrics/prometheus.js'
import { meterCluster } from '../../../src/operate/otel/meter-cluster.js'
import { addressOf, Directory, namesOf, World, work } from '../../messaging/instances/world.js'
import { scrape } from '../metrics/scrape.js'

const SECRET = 'a'.repeat(16)

/** Records the lines above debug level. */
function recorder() {
  const lines: string[] = []
  const facts: Record<string, unknown>[] = []
  const keep = (level: string) => (given: object, text: string) => {
    lines.push(`${level} ${text}`)
    facts.push({ ...given })
  }
  const logger = { debug() {}, info: keep('info'), warn: keep('warn'), error: keep('error') }
  return { lines, facts, logger, ofInstances: () => lines.filter((line) => / instance /.test(line)) }
}

async function routed(world: World, hosts: string[], options: CreateTransportOptions = {}) {
  const log = recorder()
  const caller = await world.start({ logger: log.logger, ...options })
  const { registry } = collectCluster(caller)
  const directory = new Directory(...hosts)
  const router = caller.router(directory, { strategy: 'roundRobin' })
  await world.run(1000)
  const values = async (name: string, label: string) =>
    (await scrape(registry))
      .filter((sample) => sample.name === name && sample.value > 0)
      .map(({ labels, value }) => `${labels[label]} ${value}`)
  return { log, caller, registry, directory, router, values }
}

it('logs the first error of a handler with its stack, and summarises the repeats', async () => {
  const world = new World()
  const { lines, facts, logger } = recorder()
  const bug = message<unknown, never>('bug')
  const service = await world.start({ listen: addressOf('a'), logger })
  service.handle(bug, () => {
    throw new TypeError('no item')
  })
  const caller = await world.start({ nodeId: 'gateway' })
  await world.settle(Promise.allSettled(Array.from({ length: 500 }, () => caller.request('a:7355', bug, {}))))
  await world.run(10_000)
  expect(lines).toEqual([
    'warn the handler of "bug" failed for gateway: TypeError: no item',
    'warn the handler of "bug" failed 499 more time(s), most recently with TypeError: no item',
  ])
  expect(facts[0]).toMatchObject({ cluster: 'transport', nodeId: 'a:7355', err: expect.any(TypeError) })
})

it('names the address of a peer that has never answered', async () => {
  const world = new World()
  const { lines, logger } = recorder()
  const caller = await world.start({ logger })
  caller.router(['a:7355'], { waitForReady: true }).send('audit', 'x')
  await world.run(30_000)
  expect(lines).toContainEqual(expect.stringContaining('bytes) to a:7355 was not delivered'))
})

it.each([
  ['find no handler', SECRET, '195 more message(s) ("audit")'],
  ['have a wrong secret', 'b'.repeat(16), 'more connection(s)'],
])('writes few lines for 200 short-lived callers that %s', async (_, secret, summary) => {
  const world = new World()
  const { lines, logger } = recorder()
  const service = await world.start({ listen: addressOf('a'), logger, secret: SECRET })
  for (let count = 0; count < 200; count++) {
    const caller = await world.start({ secret })
    caller.send('a:7355', 'audit', 'x')
    await world.run(20)
    void caller.close()
  }
  await world.settle(service.close())
  expect(lines.length).toBeLessThanOrEqual(6)
  expect(lines.at(-1)).toContain(summary)
})

it('logs an instance that is lost and returns, and reports its state', async () => {
  const world = new World()
  const [, b] = await Promise.all([world.instance('a'), world.instance('b')])
  const { log, values } = await routed(world, ['a', 'b'])
  expect(await values('skein_router_instances', 'state')).toEqual(['available 2'])
  log.lines.length = 0
  world.network.crash(b.address)
  await world.run(60_000)
  expect(await values('skein_router_instances', 'state')).toEqual(['available 1', 'unreachable 1'])
  await world.instance('b')
  await world.run(5000)
  expect(log.ofInstances()).toEqual([
    expect.stringMatching(/^warn instance b:7355 of directory is lost: it /),
    'info instance b:7355 of directory is available again',
  ])
})

it('logs no warning and keeps its number of series through rollouts', async () => {
  const world = new World()
  let instances = await Promise.all([world.instance('i0'), world.instance('i1')])
  const { log, router, directory, registry } = await routed(world, ['i0', 'i1'])
  await world.answers(router)
  const series = (await scrape(registry)).length
  for (let next = 2; next < 12; next++) {
    const [old, kept] = instances as [MessageTransport, MessageTransport]
    instances = [kept, await world.instance(`i${next}`)]
    await world.settle(old.shutdown())
    await world.run(2000)
    directory.hosts = [`i${next - 1}`, `i${next}`]
    await world.until(() => namesOf(router).length === 2)
    await world.answers(router)
  }
  await world.run(60_000)
  expect([...world.warnings, ...log.lines.filter((line) => !line.startsWith('info'))]).toEqual([])
  expect(log.ofInstances().filter((line) => line.endsWith('is shutting down'))).toHaveLength(10)
  expect(await scrape(registry)).toHaveLength(series)
})

it('neither logs nor counts a declared error as a failure', async () => {
  const world = new World()
  const find = message('find', { errors: { NOT_FOUND: true } })
  ;(await world.instance('a')).handle(find, () => {
    throw find.error('NOT_FOUND')
  })
  const { router, values } = await routed(world, ['a'])
  await expect(world.settle(router.request(find, {}))).rejects.toThrow('NOT_FOUND')
  expect(await values('skein_instance_call_duration_seconds_count', 'peer')).toEqual(['a:7355 1'])
  expect(await values('skein_instance_call_errors_total', 'peer')).toEqual([])
  expect(world.warnings).toEqual([])
})

it('shows which instance is slow', async () => {
  const world = new World()
  await world.instance('a')
  const slow = await world.instance('b')
  slow.use(async (_, next) => {
    await new Promise<void>((resolve) => world.time.schedule(1000, resolve))
    return next()
  })
  const { router, values } = await routed(world, ['a', 'b'])
  await world.answers(router)
  const totals = await values('skein_instance_call_duration_seconds_sum', 'peer')
  expect(totals.filter((total) => Number(total.split(' ')[1]) >= 6)).toEqual([
    expect.stringMatching(/^b:7355/),
  ])
})

it('shows a wrong secret in the metrics and the log of the caller', async () => {
  const world = new World()
  await world.instance('a', { secret: SECRET })
  const { log, router, values } = await routed(world, ['a'], { secret: 'b'.repeat(16) })
  await expect(world.settle(router.request(work, {}))).rejects.toThrow('secret')
  await world.run(600_000)
  expect(await values('skein_instance_state', 'state')).toEqual(['rejected 1'])
  expect(await values('skein_call_errors_total', 'code')).toEqual(['ERR_SKEIN_UNREACHABLE 1'])
  expect(log.lines.filter((line) => line.startsWith('warn'))).toEqual([
    expect.stringContaining('its secret differs'),
  ])
  expect(log.lines.length).toBeLessThan(30)
})

it('reports the calls and the instances of a transport to OpenTelemetry', async () => {
  class Reader extends MetricReader {
    async onForceFlush() {}
    async onShutdown() {}
  }
  const reader = new Reader()
  const world = new World()
  await world.instance('a')
  const { caller, router } = await routed(world, ['a'])
  meterCluster(caller, { meterProvider: new MeterProvider({ readers: [reader] }) })
  await world.answers(router)
  const points = async (name: string) => {
    const { metrics } = (await reader.collect()).resourceMetrics.scopeMetrics[0]!
    return metrics
      .filter(({ descriptor }) => descriptor.name === name)
      .flatMap(({ dataPoints }): object[] => dataPoints)
  }
  const available = (value: number) =>
    expect.objectContaining({
      attributes: expect.objectContaining({ router: 'directory', state: 'available' }),
      value,
    })
  expect(await points('rpc.client.call.duration')).toMatchObject([{ value: { count: 12 } }])
  expect(await points('skein.members')).toEqual([])
  expect(await points('skein.router_instances')).toContainEqual(available(1))
  router.close()
  await world.run(100)
  expect(await points('skein.router_instances')).toContainEqual(available(0))
})
