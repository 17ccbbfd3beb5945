/** What an operator sees of ownership and of a lost quorum, and the commands that override the wait. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type Cluster, keepMajority, serveControl } from '../../src/node/index.js'
import { ClusterView } from '../../src/operate/management/dashboard/view/cluster-view.js'
import { findings } from '../../src/operate/management/dashboard/view/findings.js'
import { headline } from '../../src/operate/management/dashboard/view/headline.js'
import { serveManagement } from '../../src/operate/management/server.js'
import { collectCluster } from '../../src/operate/metrics/prometheus.js'
import { meterCluster } from '../../src/operate/otel/index.js'
import { SkeinProcess } from '../cli/process.js'
import { DISKS, deploy } from '../services/authority/deployment.js'
import { folderForFile } from '../support/folders.js'
import { ajv } from './management/described.js'
import { figure, scrape } from './metrics/scrape.js'
import { memoryMetrics } from './otel/support.js'

const TOKEN = 'known-to-the-operator'
const REMEDY = /Missing voters: node-0 at .*node-1 at .*skein found/

async function operate(node: Cluster) {
  const folder = folderForFile()
  const { path } = await serveControl(node, { path: join(folder, 'control') })
  const { url } = await serveManagement(node, { listen: '127.0.0.1:0', host: 'http', token: TOKEN })
  const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' }
  return {
    path,
    url,
    found: () => fetch(`${url}/cluster/found`, { method: 'POST', headers, body: '{}' }),
    /** Checks the response against its schema in the OpenAPI file. */
    async get(route: string, schema: string) {
      const body = await (await fetch(url + route)).json()
      expect(ajv.validate(`api#/components/schemas/${schema}`, body), ajv.errorsText()).toBe(true)
      return body
    },
    async skein(...args: string[]) {
      const child = new SkeinProcess(args.includes('--url') ? args : [...args, '--agent', path])
      return { code: await child.ended, out: child.lines.join('\n'), err: child.stderr.join('\n') }
    },
  }
}

/** Two of three durable voters crash, and the third forms a cluster alone. */
async function loseQuorum() {
  const run = await deploy(3, { ...DISKS, downing: keepMajority({ stableAfterMs: 7000 }) })
  const [a, b, node] = run.test.nodes
  for (const lost of [a, b]) run.test.crash(lost)
  await run.test.advance(90_000)
  return { ...run, node, ...(await operate(node)) }
}

test('the API, the dashboard and both kinds of metrics show the missing voters until the override', async () => {
  await using run = await loseQuorum()
  const { node } = run
  const { registry } = collectCluster(node)
  const { meterProvider, read } = memoryMetrics()
  onTestFinished(() => meterProvider.shutdown())
  meterCluster(node, { meterProvider })
  const remedy = expect.stringMatching(REMEDY)
  expect(await run.get('/cluster/explain', 'ClusterExplanation')).toMatchObject({
    authority: { why: remedy },
  })
  expect(await run.get('/cluster/units', 'Ownership')).toMatchObject({
    units: [{ name: 'job', state: 'waiting' }],
    wait: remedy,
  })
  const view = new ClusterView()
  view.apply({ type: 'snapshot', state: node.state }, 0)
  view.explain(node.explain(), 0)
  expect(headline(view, 0).text).toMatch(
    /^Units, locks and elections are waiting for node-0, node-1\. Waiting for .*: unit job$/,
  )
  expect(findings(view)[0]).toMatchObject({ severity: 'alarm', why: remedy })

  const peers = node.operator.authority()!.wait!.missing.map(({ address }) => address)
  const expectWaiting = async (value: number) => {
    const samples = await scrape(registry)
    expect(figure(samples, 'skein_authority_waiting', { reason: 'voters' })).toBe(value)
    expect(figure(samples, 'skein_authority_lease')).toBe(1 - value)
    expect(await read('skein.authority_missing')).toEqual({ [peers[0]!]: value, [peers[1]!]: value })
  }
  await expectWaiting(1)
  expect((await run.found()).status).toBe(202)
  await run.failoverMs(node)
  await expectWaiting(0)
  expect((await run.found()).status).toBe(409)
})

test.each(['found', 'down-unreachable --force'])(
  'skein %s overrides the wait once confirmed',
  async (command) => {
    await using run = await loseQuorum()
    const args = command.split(' ')
    expect((await run.skein('explain')).out).toMatch(REMEDY)
    expect(await run.skein(...args)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/Missing voters.*is lost.*--yes/s),
    })
    expect(run.histories).toEqual(['firstStart'])
    expect(await run.skein(...args, '--yes')).toMatchObject({
      code: 0,
      out: expect.stringContaining('Override accepted'),
    })
    await run.failoverMs(run.node)
  },
)

test('while the missing voters are members, --force removes them even if they are already down', async () => {
  await using run = await deploy(3, { ...DISKS, downing: keepMajority({ stableAfterMs: 120_000 }) })
  const [a, b, c] = run.test.nodes
  const { skein, found } = await operate(c)
  for (const lost of [a, b]) run.test.crash(lost)
  await run.test.advanceUntil(() => c.state.unreachable.length === 2)
  await run.test.advance(2000)
  expect(await (await found()).text()).toContain('skein down-unreachable --force')
  for (const member of c.state.unreachable) c.down(member)
  expect((await skein('down-unreachable', '--force', '--yes')).out).toContain('2 of 2 declared down')
  await run.test.advanceUntil(() => run.owners().length === 1, { timeoutMs: 400_000 })
  expect(run.histories).toEqual(['firstStart', 'override'])
})

test('skein units lists owners through the control socket and the management server', async () => {
  await using run = await deploy(2)
  const [a, b] = run.test.nodes
  a.sharded('carts', { shards: 4, factory: () => ({ handle: () => '' }) })
  const { fence } = await run.lock(a)
  const { skein, get, url } = await operate(b)
  const { out } = await skein('units')
  expect(out).toMatch(/^carts +sharded +running +node-0 +0-3\njob +singleton +running +node-0$/m)
  expect(out).toMatch(new RegExp(`^lock +node-0 +${fence}$`, 'm'))
  const locks = await get('/cluster/units?prefix=lo', 'Ownership')
  expect(locks).toMatchObject({ units: [], locks: [{ fence }] })
  expect(JSON.parse((await skein('units', 'lo', '--json', '--url', url)).out)).toEqual(locks)
  expect((await fetch(`${url}/cluster/units?prefix=${'x'.repeat(513)}`)).status).toBe(400)
})

test('every view of a node without a quorum is as openapi.json describes it', async () => {
  await using run = await deploy(3, { ...DISKS, downing: keepMajority({ stableAfterMs: 120_000 }) })
  const [a, b, node] = run.test.nodes
  for (const lost of [a, b]) run.test.crash(lost)
  await run.test.advance(30_000)
  const { url, get } = await operate(node)
  expect(await get('/cluster/explain', 'ClusterExplanation')).toHaveProperty('downing.notEnough')
  for (const view of ['members', 'peers', 'counters', 'calls', 'decisions']) {
    const schema = `api#/paths/~1cluster~1${view}/get/responses/200/content/application~1json/schema`
    const body = await (await fetch(`${url}/cluster/${view}`)).json()
    expect(ajv.validate(schema, body), `${view}: ${ajv.errorsText()}`).toBe(true)
  }
})
