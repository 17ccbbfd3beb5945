/** What `npm run bench -- vs-serf` reads out of serf's logs, makes of its runs, and says where there is no serf. */
import { spawn, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { describe, expect, it, onTestFinished } from 'vitest'

interface Views {
  readonly differences: number
  readonly changedMs: number
  readonly falseUnreachable: number
  expect(nodes: readonly string[]): void
  note(observer: string, line: string, nowMs: number): void
}

interface Spread {
  readonly median: number
  readonly min: number
  readonly max: number
}

interface Row {
  readonly measure: string
  readonly peers: Readonly<Record<string, Spread>>
  readonly ratio: number | null
}

const FOLDER = fileURLToPath(new URL('../../../bench/membership/vs-serf', import.meta.url))
const { Views } = (await import(join(FOLDER, 'views.mjs'))) as { Views: new () => Views }
const { pack } = (await import(join(FOLDER, 'serf-agent.mjs'))) as { pack(value: unknown): Buffer }
const { rowsOf, targetsOf } = (await import(join(FOLDER, 'figures.mjs'))) as {
  rowsOf(runs: Readonly<Record<string, readonly unknown[]>>): readonly Row[]
  targetsOf(
    rows: readonly Row[],
    nodes: number,
    isOneProcessPerNode: boolean,
  ): readonly { met: boolean | null }[]
}

const joined = (node: string) => `    2026/01/02 03:04:05 [INFO] serf: EventMemberJoin: ${node} 127.9.0.1`
const failed = (node: string) => `    2026/01/02 03:04:05 [INFO] serf: EventMemberFailed: ${node} 127.9.0.1`

describe('the views of serf agents', () => {
  it('agree only once each node has reported all members', () => {
    const views = new Views()
    views.note('a', joined('a'), 1)
    views.expect(['a', 'b'])
    expect(views.differences).toBe(3)
    views.note('b', joined('b'), 2)
    views.note('a', joined('b'), 3)
    views.note('a', joined('b'), 4)
    views.note('b', '    2026/01/02 03:04:05 [INFO] agent: Received event: member-join', 5)
    expect(views).toMatchObject({ differences: 1, changedMs: 3 })
    views.note('b', joined('a'), 6)
    expect(views).toMatchObject({ differences: 0, changedMs: 6, falseUnreachable: 0 })
  })

  it('distinguish a node with an injected fault from a healthy one', () => {
    const views = new Views()
    for (const observer of ['a', 'b', 'c'])
      for (const node of ['a', 'b', 'c']) views.note(observer, joined(node), 1)
    views.expect(['a', 'b'])
    expect(views.differences).toBe(2)
    views.note('a', failed('c'), 2)
    views.note('b', failed('c'), 3)
    expect(views).toMatchObject({ differences: 0, changedMs: 3, falseUnreachable: 0 })
    views.note('a', failed('b'), 4)
    views.note('c', failed('a'), 5)
    expect(views).toMatchObject({ differences: 1, changedMs: 4, falseUnreachable: 1 })
  })
})

it('requests to an agent are MessagePack', () => {
  const bytes = pack({ Seq: 1, Existing: ['a:1'], Replay: false })
  expect(bytes.toString('latin1')).toBe('\x83\xa3Seq\x01\xa8Existing\x91\xa3a:1\xa6Replay\xc2')
})

describe('figures', () => {
  const run = (formMs: number | null, crashMs?: number) => ({
    form: { lastMs: formMs, falseUnreachable: 0 },
    ...(crashMs === undefined ? {} : { crash: { lastMs: crashMs, falseUnreachable: 2 } }),
  })
  const rows = rowsOf({
    'serf lan': [run(1000, 9000), run(null), run(3000, 9000)],
    'serf local': [run(60_000, 8000), run(50_000, 8000), run(70_000, 8000)],
    skein: [run(500, 400), run(1500, 400), run(1000, 400)],
  })
  const row = (measure: string) => rows.find((candidate) => candidate.measure === measure)

  it('compare skein with the profile of serf that is best at each', () => {
    expect(row('formSeconds')).toMatchObject({ ratio: 3 })
    expect(row('crashSeconds')).toMatchObject({ ratio: 20 })
  })

  it('count a cluster that never formed as the slowest, and leave out what was not played on it', () => {
    expect(row('formSeconds')?.peers['serf lan']).toMatchObject({ median: 3, min: 1, max: Infinity })
    expect(row('crashSeconds')?.peers['serf lan']).toMatchObject({ runs: [9, 9] })
    expect(row('cpuMsPerNodeSecond')).toEqual({ measure: 'cpuMsPerNodeSecond', peers: {}, ratio: null })
  })

  it('are held to bars at the sizes that these are for', () => {
    expect(targetsOf(rows, 100, false).map(({ met }) => met)).toEqual([true, false, true])
    expect(targetsOf(rows, 50, false).map(({ met }) => met)).toEqual([null, null, null])
  })
})

it('without serf the benchmark says how to get it, and ends with 2', () => {
  const { status, stderr } = spawnSync(process.execPath, [join(FOLDER, 'main.mjs')], {
    env: { PATH: FOLDER },
    encoding: 'utf8',
    timeout: 240_000,
  })
  expect(stderr).toContain('serf is not installed: on Debian and Ubuntu, apt-get install serf')
  expect(status).toBe(2)
})

it.skipIf(spawnSync('serf', ['version']).status !== 0)('three real serf agents form a cluster', async () => {
  const script = [join(FOLDER, 'serf-load.mjs'), '3', 'local', '120000']
  const child = spawn(process.execPath, script, { stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  const first = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next()
  expect(JSON.parse(first.value ?? '{}')).toMatchObject({ scenario: 'form', ok: true })
})
