/** Checks the output format of `skein load` on real nodes, and that it always cleans up. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { noCpuQuota } from '../../../src/lab/live/cpu-quota.js'
import { noHostNetwork } from '../../../src/lab/live/host-network.js'
import { SkeinProcess } from '../../cli/process.js'
import { folderForFile, folderForTest } from '../../support/folders.js'

/** Scripts may rely on this order. */
const KEYS = [
  'scenario',
  'nodes',
  'ok',
  'firstMs',
  'p50Ms',
  'p99Ms',
  'lastMs',
  'views',
  'falseUnreachable',
  'flaps',
  'bytesPerNodeSecond',
  'cpuMsPerNodeSecond',
  'rssKiBPerNode',
  'fdsPerNode',
  'timeWait',
  'loopLagP99Ms',
  'overloaded',
  'work',
  'traffic',
]

const load = (scenarios: string, ...flags: string[]) =>
  new SkeinProcess(['load', '--nodes', '12', '--scenario', scenarios, ...flags])

/** Processes whose parent is, or was, `pid`. */
async function childrenOf(pid: number): Promise<number[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name)).map(Number)
  return pids.filter((child) => parentOf(child) === pid)
}

function parentOf(pid: number): number | undefined {
  try {
    return Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1])
  } catch {
    return undefined
  }
}

async function untilGone(pids: readonly number[]): Promise<void> {
  while (pids.some((pid) => parentOf(pid) !== undefined)) await sleep(50)
}

it('prints one line per scenario and writes the report and results', async () => {
  const folder = folderForFile()
  const page = join(folder, 'report.html')
  const run = load('crash:2,add:2,leave:2', '--json', '--report', page, '--results', folder)
  expect(await run.ended, run.stderr.join('\n')).toBe(0)
  expect(run.json.map((line) => Object.keys(line).slice(0, KEYS.length))).toEqual(new Array(4).fill(KEYS))
  const seen = run.json.map(({ scenario, nodes, ok }) => [scenario, nodes, ok])
  expect(seen).toEqual([
    ['form', 12, true],
    ['crash:2', 12, true],
    ['add:2', 14, true],
    ['leave:2', 12, true],
  ])
  expect(run.json[1]).toMatchObject({ recoveryMs: expect.any(Number) })
  expect(readFileSync(page, 'utf8')).toContain('<h1>Load test</h1>')
  const [file = ''] = (await readdir(folder)).filter((name) => name.endsWith('.json'))
  const kept = JSON.parse(readFileSync(join(folder, file), 'utf8'))
  expect(run.json).toMatchObject(
    kept.results.map(({ line }: { line: object }) => ({ ...line, downed: expect.any(Number) })),
  )
  const [formed, crashed] = kept.results.map(({ line }: { line: { work: object } }) => line.work)
  expect(formed.messagesByType.welcome).toBeGreaterThan(0)
  expect(crashed.messagesByType.welcome).toBe(0)
  expect(crashed.handleMs).toBeGreaterThan(0)
  expect(crashed.copiesPerUpdate).toBeGreaterThanOrEqual(1)
  const nodesIn = (step: number, kind: string): string[] =>
    kept.results[step].timeline.events.find((event: { kind: string }) => event.kind === kind).nodes.sort()
  for (const kind of ['killed', 'detected', 'joined'])
    expect(nodesIn(1, kind), kind).toEqual(['node-10', 'node-11'])
  expect(nodesIn(3, 'left')).toEqual([expect.stringMatching(/^node-/), expect.stringMatching(/^node-/)])
  expect(kept.results[1].timeline.bounds.detectionMs).toBeGreaterThan(0)
  expect(kept.run.machine).toContain('cores')
}, 180_000)

it.each([[[]], [['--expect', '*.falseUnreachable<1000']]])(
  'recovers from its last crash only for a limit: %j',
  async (flags) => {
    const run = load('crash:2', '--json', ...flags)
    expect(await run.ended, run.stderr.join('\n')).toBe(0)
    expect('recoveryMs' in run.json[1]!).toBe(flags.length > 0)
  },
)

it('leaves an earlier report alone if it measures nothing', async () => {
  const page = join(folderForTest(), 'report.html')
  writeFileSync(page, 'earlier')
  expect(await load('form', '--program', 'typo.mjs', '--report', page).ended).toBe(2)
  expect(readFileSync(page, 'utf8')).toBe('earlier')
}, 60_000)

it.skipIf(noHostNetwork() !== undefined)(
  'partitions and heals the cluster',
  async () => {
    const run = load('partition:4|8:9s')
    expect(await run.ended, run.stderr.join('\n')).toBe(0)
    expect(run.lines.join('\n')).toMatch(/each side saw the other unreachable after/)
  },
  180_000,
)

it.skipIf(process.platform !== 'linux')(
  'starts CPU hogs and ends them when it is killed',
  async () => {
    const run = load('hogs:3:60s', '--json')
    await run.line(/"form"/, 60_000)
    const hogs = async (): Promise<number[]> =>
      (await childrenOf(run.pid)).filter((pid) =>
        readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('untilMs'),
      )
    while ((await hogs()).length < 3) await sleep(50)
    const started = await hogs()
    run.signal('SIGKILL')
    await run.ended
    await untilGone(started)
  },
  120_000,
)

it.skipIf(noCpuQuota() !== undefined)(
  'applies a CPU quota and removes it when it is killed',
  async () => {
    const run = load('quota:50%:2s,quota:50%:60s')
    const group = `/sys/fs/cgroup/cpu/skein-${run.pid}`
    const [, given, needed] = /had ([\d.]+) % of a core, and needed ([\d.]+)/.exec(
      await run.line(/and needed/, 60_000),
    )!
    // Both are rounded to a tenth.
    expect(Math.abs(Number(given) - Number(needed) / 2)).toBeLessThan(0.1)
    const limited = (): string => (existsSync(group) ? readFileSync(`${group}/cgroup.procs`, 'utf8') : '')
    while (limited() === '') await sleep(50)
    run.signal('SIGKILL')
    await run.ended
    while (existsSync(group)) await sleep(50)
  },
  120_000,
)

it.skipIf(process.platform !== 'linux').each([
  ['interrupted', 'SIGINT', 130],
  ['killed', 'SIGKILL', 'SIGKILL'],
] as const)(
  'leaves no process behind when it is %s while some are stopped',
  async (_, signal, code) => {
    const run = load('pause:3:60s', '--json')
    await run.line(/"form"/, 60_000)
    await sleep(500)
    const children = await childrenOf(run.pid)
    expect(children.length).toBeGreaterThan(2)
    run.signal(signal)
    expect(await run.ended).toBe(code)
    await untilGone(children)
  },
  120_000,
)

it.skipIf(process.platform !== 'linux')(
  'fails with the cause when a node process dies',
  async () => {
    const run = load('quiet:60s', '--json')
    await run.line(/"form"/, 60_000)
    const hosts = (await childrenOf(run.pid)).filter((pid) =>
      readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('host.js'),
    )
    process.kill(hosts[0]!, 'SIGKILL')
    expect(await run.ended).toBe(1)
    // Pids are not in start order, and a pending command may fail before the exit event arrives.
    expect(run.stderr.join('\n')).toMatch(/process \d+( exited unexpectedly|: \w+: the process exited)/)
    await untilGone(hosts)
  },
  120_000,
)
