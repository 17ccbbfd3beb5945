/** Each lasting failure shows in `explain`, the headline and the metrics, also on a gateway, until it ends. */
import { expect, onTestFinished, test } from 'vitest'
import { clusterFacts } from '../../../src/cli/operate/explain-lines.js'
import { type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import { ClusterView } from '../../../src/operate/management/dashboard/view/cluster-view.js'
import { headline } from '../../../src/operate/management/dashboard/view/headline.js'
import { collectCluster } from '../../../src/operate/metrics/prometheus.js'
import { objectSnapshots } from '../../../src/services/snapshots/index.js'
import { figure, scrape } from '../../operate/metrics/scrape.js'
import { BucketInMemory } from '../../support/bucket.js'
import { testCluster } from '../../support/test-cluster.js'

const set = message<number, void>('set')
const remind = message<number | null, void>('remind')
const read = message<null, void>('read')

const fail = () => Promise.reject(new Error('out of order'))
const logger = { debug() {}, info() {}, warn() {}, error() {} }

type Hooks = Partial<Record<'start' | 'alarm' | 'read' | 'put', () => Promise<void>>>

function declare(node: Cluster, hooks: Hooks, autoSave = true) {
  return node.sharded('lots', {
    shards: 2,
    autoSave,
    state: { share: 0 },
    start: () => hooks.start?.(),
    alarm: () => hooks.alarm?.(),
    handle: dispatch(
      on(set, (parts, lot) => {
        lot.share = 1 / parts
      }),
      on(remind, (afterMs, _lot, context) => context.setAlarm(afterMs === null ? null : { afterMs })),
      on(read, () => hooks.read?.()),
    ),
  })
}

function headlineOf(node: Cluster) {
  const view = new ClusterView()
  view.apply({ type: 'snapshot', state: node.state }, 0)
  view.explain(node.explain(), 0)
  return headline(view, 0)
}

async function service({ autoSave = true, isReplicated = false } = {}) {
  const hooks: Hooks = {}
  const bucket = new BucketInMemory().storeOf({ isCrashed: false })
  const store = objectSnapshots({
    ...bucket,
    put: (...given) => Promise.resolve(hooks.put?.()).then(() => bucket.put(...given)),
  })
  const run = await testCluster({ nodes: 3, logger, snapshots: isReplicated ? 'replicated' : store })
  onTestFinished(() => run.close())
  const [gateway, , worker] = run.nodes
  declare(worker, hooks, autoSave)
  const lots = await run.advanceUntil(gateway.shardedProxy('lots'))
  await run.advance(3000)
  const { registry } = collectCluster(worker)
  return {
    run,
    worker,
    hooks,
    lots,
    metric: async (name: string) => figure(await scrape(registry), `skein_${name}`),
    async expectReport(heading: RegExp, sentence: RegExp) {
      await run.advance(30_000)
      for (const node of run.running) {
        expect(headlineOf(node).text).toMatch(heading)
        expect(clusterFacts(node.explain()).flat(2).join('\n')).toMatch(sentence)
      }
    },
    async expectCalm(afterMs = 35_000) {
      await run.advance(afterMs)
      for (const node of run.running) expect(headlineOf(node).text).toMatch(/^All \d members up, converged$/)
    },
  }
}

test('failing alarms are reported until they succeed, or are removed or postponed', async () => {
  const { hooks, lots, metric, expectReport, expectCalm } = await service()
  hooks.alarm = fail
  for (const id of 'abc') lots.entity(id).send(remind, 1)
  await expectCalm(4000)
  await expectReport(/^Failing alarms: lots$/, /the alarms of entities .* failing for .*: out of order/)
  expect(await metric('alarms_failing')).toBe(3)
  lots.entity('a').send(remind, null)
  lots.entity('b').send(remind, 3_600_000)
  await expectReport(/^Failing alarms: lots$/, /the alarm of entity "c" of "lots" on node-2 has/)
  delete hooks.alarm
  await expectCalm()
  expect(await metric('alarms_failing')).toBe(0)
})

test('one failure hides no other', async () => {
  const { run, hooks, lots, metric, expectReport, expectCalm } = await service()
  Object.assign(hooks, { alarm: fail, read: () => run.sleep(50_000) })
  lots.entity('a').send(remind, 1)
  lots.entity('b').send(read, null)
  await run.advance(1000)
  hooks.start = fail
  lots.entity('c').send(set, 1)
  await expectReport(/^Entities cannot load: lots. Failing alarms: lots. Hung handlers: lots$/, /"b"/)
  for (const name of ['entities_unloadable', 'alarms_failing', 'handlers_hung'])
    expect(await metric(name)).toBe(1)
  delete hooks.start
  delete hooks.alarm
  lots.entity('c').send(set, 1)
  await expectCalm()
})

test.each(['a change', 'a first read'])(
  'a store that fails %s is reported until it works, without another call',
  async (what) => {
    const { hooks, lots, metric, expectReport, expectCalm } = await service()
    hooks.put = fail
    if (what === 'a change') lots.entity('a').send(set, 1)
    else lots.entity('a').send(read, null)
    await expectReport(/Failing saves: lots/, /"lots" on node-2 has been unable to save .*out of order/)
    expect(await metric('saves_failing')).toBe(1)
    delete hooks.put
    await expectCalm()
    expect(await metric('saves_failing')).toBe(0)
  },
)

test('a store that does not answer is reported', async () => {
  const { run, hooks, lots, expectReport, expectCalm } = await service()
  hooks.put = () => run.sleep(40_000)
  lots.entity('a').send(set, 1)
  await expectReport(/Failing saves: lots/, /unable to save .*a write has not finished/)
  delete hooks.put
  await expectCalm()
})

test.each(['full', 'hung'] as const)('saves on %s disks are reported', async (fault) => {
  const { run, lots, expectReport, expectCalm } = await service({ isReplicated: true })
  for (const node of run.nodes) run.failDisk(node, fault)
  for (const id of 'abcdef') lots.entity(id).send(set, 1)
  await expectReport(/Failing saves: lots/, /2 shards of unit "lots" on node-2 have been unable to save/)
  for (const node of run.nodes) run.repairDisk(node)
  await expectCalm(60_000)
})

test('an entity whose state cannot be stored is named', async () => {
  const { lots, expectReport, expectCalm } = await service({ autoSave: false })
  lots.entity('a').send(set, 0)
  await expectReport(/^Failing saves: lots$/, /entity "a" of "lots" on node-2 has been unable to save/)
  lots.entity('a').send(set, 1)
  await expectCalm()
})

test('a singleton that cannot start is reported', async () => {
  const { worker, hooks, expectReport, expectCalm } = await service()
  hooks.start = fail
  worker.singleton('poller', { state: {}, start: () => hooks.start?.(), handle: () => '' })
  await expectReport(/^Failing units: poller$/, /on node-2 has been failing for .*: out of order/)
  delete hooks.start
  await expectCalm(45_000)
})

test.each(['a host returns', 'the calls end'])('shards without a host are reported until %s', async (end) => {
  const { run, worker, expectReport, expectCalm } = await service()
  await run.advanceUntil(worker.shutdown())
  await expectCalm()
  for (const node of run.running) {
    const lots = await run.advanceUntil(node.shardedProxy('lots'))
    for (const id of 'abcdef') lots.entity(id).send(set, 1, { timeoutMs: 1000 })
  }
  await expectReport(/^Waiting for .*: unit lots$/, /2 shards of unit "lots" have waited .* for an owner/)
  if (end === 'a host returns') declare(run.nodes[0], {})
  await expectCalm(end === 'a host returns' ? 5000 : 65_000)
})
