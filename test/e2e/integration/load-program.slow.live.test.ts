/** Runs `skein load` with a program, settings, limits and multiple hosts. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { it } from 'vitest'
import { HostNetwork, noHostNetwork } from '../../../src/lab/live/host-network.js'
import type { LoadReport } from '../../../src/lab/load/report/report-data.js'
import { SkeinProcess, type Wrap } from '../../cli/process.js'
import { folderForFile } from '../../support/folders.js'
import { Authority } from '../../transport/tls-certificates.js'

const SERVICE = fileURLToPath(new URL('../../lab/load/service.mjs', import.meta.url))
const root = folderForFile()

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(root, name), content)
  return join(root, name)
}

function keptIn(folder: string): LoadReport {
  return JSON.parse(readFileSync(join(folder, readdirSync(folder)[0]!), 'utf8'))
}

it.concurrent('runs a program and all flow kinds through a crash, and checks the limits', async ({
  expect,
}) => {
  const [data, results] = [join(root, 'data'), join(root, 'results')]
  mkdirSync(data)
  const settings = file('settings.json', JSON.stringify({ management: {}, dataDir: data, name: 'shop' }))
  const limits = file('limits.txt', Buffer.from('\uFEFF# ours\r\n*.units.ownersMax == 1\r\n'))
  const traffic = ['unit:20/s,shards=4', 'session:20/s', 'publish:20/s,timeoutMs=1000', 'request:20/s']
  const run = new SkeinProcess([
    ...['load', '--nodes', '5', '--scenario', 'crash:1', '--rest', '1', '--json', '--results', results],
    ...['--program', SERVICE, '--program-options', '{"factor":2}', '--settings', settings],
    ...traffic.flatMap((flow) => ['--traffic', flow]),
    ...['--limits', limits, '--expect', 'crash.flows.own.after.failed==0'],
  ])
  expect(await run.ended, run.stderr.join('\n')).toBe(1)
  const {
    results: [form, crash],
    verdicts,
    run: { notes },
  } = keptIn(results)
  expect(verdicts.map(({ holds }) => holds)).toEqual([true, true, false])
  expect(run.json.at(-1)).toEqual({ verdicts })
  expect(run.json[1]).toMatchObject({ ok: true, flows: crash!.users!.flows })
  const { own, ...others } = crash!.users!.flows
  expect(Object.keys(own!.after.why)).toEqual(['sold out'])
  expect(Object.keys(others)).toEqual(['double', 'note', 'publish', 'request', 'session', 'unit'])
  for (const [name, { after }] of Object.entries(others)) expect(after.calls, name).toBeGreaterThan(0)
  for (const name of ['double', 'note', 'session']) expect(others[name]!.during.lost, name).toBe(0)
  expect([form!.counts['starts'], crash!.counts['starts'], crash!.units!.units]).toEqual([5, 1, 4])
  expect(crash!.timeline.bounds!.failoverMs).toBeGreaterThan(0)
  expect(crash!.counts['notes']).toBeGreaterThan(0)
  expect(notes).toEqual(['The test overrode these options: name.'])
  expect(readdirSync(data)).toEqual([])
}, 300_000)

it.skipIf(noHostNetwork() !== undefined).concurrent(
  'partitions two hosts and reports the downed members',
  async ({ expect }) => {
    const network = await HostNetwork.open(2)
    const on = (host: number): { wrap: Wrap } => ({
      wrap: (words) => [network.command(host, words)[0]!, network.command(host, words).slice(1)],
    })
    const [listen, results] = [`${network.address(0)}:7400`, join(root, 'cut')]
    const secret = ['--secret-file', file('secret', 'sixteen bytes or more')]
    const hosts = [0, 1].map(
      (i) => new SkeinProcess(['load', '--host', listen, ...secret, '--allow-cuts'], on(i)),
    )
    const test = [
      '--nodes',
      '4',
      '--scenario',
      'partition:3|1:9s',
      '--stable-after-ms',
      '2000',
      '--profile',
      'fast',
    ]
    const run = new SkeinProcess(
      ['load', '--hosts', '2', '--listen', listen, ...secret, ...test, '--results', results],
      on(0),
    )
    try {
      expect(await run.ended, [...run.lines, ...run.stderr].join('\n')).toBe(0)
      expect(await Promise.all(hosts.map(({ ended }) => ended))).toEqual([0, 0])
      const kept = keptIn(results)
      expect(kept.hosts.map(({ address }) => address)).toEqual([network.address(0), network.address(1)])
      // Both hosts share this machine's clock.
      for (const host of kept.hosts)
        expect(Math.abs(host.clockOffsetMs)).toBeLessThanOrEqual(host.clockErrorMs)
      const [downed] = kept.results[1]!.downed
      expect(downed).toMatchObject({ endedAfterMs: expect.any(Number), backAfterMs: expect.any(Number) })
    } finally {
      await Promise.all([run, ...hosts].map((process) => process.kill()))
      network.close()
    }
  },
  300_000,
)

const PERSISTS = `export const setup = (cluster) => cluster.singleton('ids', { state: { last: 0 }, handle() {} })`

it.concurrent.for([
  [['--program', join(root, 'none.mjs')], 2, 'none.mjs cannot be loaded'],
  [['--settings', file('wrong.json', '{ "heartbeat": { "intervalMS": 5 } }')], 2, 'heartbeat.intervalMs'],
  [['--expect', 'form.lastms<1'], 2, 'Did you mean lastMs?'],
  [['--hosts', '2', '--listen', '10.0.0.1:7400'], 2, '--secret-file is required'],
  [
    ['--program', SERVICE, '--program-options', '{"throws":true}'],
    1,
    /ERR_LOAD_PROGRAM: .*out of order\. Fix/,
  ],
  [['--program', file('state.mjs', PERSISTS)], 1, /ERR_LOAD_NO_STORAGE: .*"ids".*--data-dir/],
] as const)('explains the error in %j', { timeout: 120_000 }, async ([flags, code, why], { expect }) => {
  const run = new SkeinProcess(['load', '--nodes', '2', '--processes', '1', ...flags])
  expect(await run.ended).toBe(code)
  expect(run.stderr.join('\n')).toMatch(why)
})

/** The timeout also limits the start of the processes, which takes seconds on a busy machine. */
const TWO_NODES = ['load', '--nodes', '2', '--processes', '1', '--timeout', '12']

it.for([
  ['throws', `{ throw new Error('typo') }`, 'typo'],
  ['never ends', 'new Promise(() => {})', 'neverEnded'],
])('fails if every call of a flow %s', { timeout: 100_000 }, async ([, body, reason], { expect }) => {
  const program = file(
    `${reason}.mjs`,
    `export const options = ({ index }) => ({ roles: [index ? 'web' : 'db'] })
    export const setup = (_, { nodeId }) => process.emitWarning(nodeId + ' is cold', { code: 'COLD' })
    export const traffic = { buy: { perSecond: 10, timeoutMs: 3600000, call: () => ${body} } }`,
  )
  const run = new SkeinProcess([...TWO_NODES, '--rest', '1', '--program', program])
  expect(await run.ended).toBe(1)
  const output = run.lines.join(' ').replace(/ +/g, ' ')
  expect(output).toContain(`Failed: flow "buy" had no successful call (${reason})`)
  expect(output).toContain('roles ["db"] on 1 node / ["web"] on 1 node')
  expect(run.stderr.filter((line) => line.includes('COLD'))).toEqual([
    expect.stringMatching(/node-\d is cold/),
    'Repeated warnings that were not shown: 1 COLD',
  ])
})

it('enforces --timeout on an unresponsive process and keeps its measurements', async ({ expect }) => {
  const results = join(root, 'blocked')
  const program = file(
    'blocked.mjs',
    `let calls = 0
    const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
    export const traffic = { buy: { perSecond: 10, call: () => ++calls > 65 && block() } }`,
  )
  const run = new SkeinProcess([...TWO_NODES, '--rest', '4', '--program', program, '--results', results])
  expect(await run.ended).toBe(1)
  expect(run.stderr.at(-1)).toMatch(/^ERR_LOAD_TIMEOUT: .*Raise --timeout/)
  const kept = keptIn(results)
  expect(kept.summary.verdict).toContain('did not finish within --timeout (12 s)')
  expect(kept.results).toMatchObject([
    { isTimedOut: true, line: { ok: false, overloaded: true, lastMs: expect.any(Number) } },
  ])
  expect(kept.results[0]!.users!.during.calls).toBeGreaterThan(0)
}, 100_000)

it.concurrent('counts a node that never starts as not converged', async ({ expect }) => {
  const results = join(root, 'unstarted')
  const program = file(
    'unstarted.mjs',
    'export const setup = (_, { index }) => index > 0 && new Promise(() => {})',
  )
  expect(await new SkeinProcess([...TWO_NODES, '--program', program, '--results', results]).ended).toBe(1)
  expect(keptIn(results).results).toMatchObject([{ isTimedOut: true, agreedMs: [], unconverged: 2 }])
}, 100_000)

it.concurrent('restarts the seeds that have a role, with one TLS certificate for all nodes', async ({
  expect,
}) => {
  const program = file(
    'workers.mjs',
    `export const options = ({ index }) => ({ roles: [index < 2 ? 'worker' : 'gateway'] })
    export function setup(cluster, { index, count }) {
      if (index >= 2) return
      count('workerStarts')
      cluster.singleton('job', () => {})
    }`,
  )
  const authority = new Authority('load')
  const runWith = (host: string) => {
    const settings = file(`tls-${host}.json`, JSON.stringify({ tls: authority.issue({ hosts: [host] }) }))
    const flags = [
      '--nodes',
      '3',
      '--processes',
      '1',
      '--scenario',
      'rolling-restart:2@worker',
      '--rest',
      '1',
    ]
    return new SkeinProcess(['load', ...flags, '--json', '--program', program, '--settings', settings])
  }
  const [run, refused] = [runWith('127.0.0.1'), runWith('elsewhere.test')]
  expect(await run.ended, run.stderr.join('\n')).toBe(0)
  expect(run.json[1]).toMatchObject({ ok: true, counts: { workerStarts: 2 } })
  expect(run.stderr.join(' ')).not.toContain('no node that runs units')
  expect(await refused.ended).toBe(1)
  expect(refused.stderr.join(' ')).toMatch(/ERR_LOAD_NODE_START.*does not name its address.*IP:127\.0\.0\.1/)
}, 300_000)
