import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { folderForTest } from '../support/folders.js'
import { SkeinProcess } from './process.js'

async function simulate(...flags: string[]) {
  const skein = new SkeinProcess(['simulate', ...flags])
  const code = await skein.ended
  return { code, lines: skein.lines, stderr: skein.stderr.join('\n') }
}

/** No node can join within a millisecond, so this plan always fails. */
const RESTLESS = {
  seed: 1,
  nodes: 3,
  settings: { joinTimeoutMs: 1 },
  faults: [{ kind: 'crash', atMs: 500, forMs: 1000, nodes: [2] }],
  faultsMs: 2000,
}

const withoutWall = (line: string | undefined) => ({ ...JSON.parse(line ?? ''), wallMs: 0 })

describe('skein simulate', () => {
  it('runs seeds in parallel, deterministically, and ends with the summary', async () => {
    const flags = [
      '--scenario',
      'partition',
      '--seeds',
      '4',
      '--nodes',
      '3..5',
      '--duration',
      '40s',
      '--json',
    ]
    const first = await simulate(...flags)
    expect([first.code, first.lines.length, first.stderr]).toEqual([0, 1, ''])
    const summary = JSON.parse(first.lines[0] ?? '')
    expect(Object.entries(summary).map(([name, value]) => [name, typeof value])).toEqual([
      ['summary', 'boolean'],
      ['seeds', 'number'],
      ['steps', 'number'],
      ['safetyViolations', 'number'],
      ['livenessViolations', 'number'],
      ['excusedRuns', 'number'],
      ['excusedMs', 'number'],
      ['virtualMs', 'number'],
      ['wallMs', 'number'],
      ['twoClustersRuns', 'number'],
      ['twoClustersMs', 'number'],
      ['twoOwnersRuns', 'number'],
      ['twoOwnersMs', 'number'],
      ['twoOwners', 'object'],
      ['perNode', 'object'],
    ])
    expect(summary).toMatchObject({ seeds: 4, safetyViolations: 0, livenessViolations: 0 })
    expect(summary.perNode.gossipEntries).toBeGreaterThan(0)
    expect(summary.perNode.steps).toBeGreaterThan(summary.perNode.gossipMessages)
    const again = await simulate(...flags, '--verbose', '--workers', '1')
    expect(withoutWall(again.lines.at(-1))).toEqual(withoutWall(first.lines[0]))
    const seeds = again.lines.slice(0, -1).map((line) => JSON.parse(line))
    expect(seeds.map(({ seed }) => seed)).toEqual([1, 2, 3, 4])
    // One seed alone is the same run as among others.
    const [last] = seeds.filter(({ seed }) => seed === 4)
    const [alone] = (
      await simulate('--seed', '4', ...flags.filter((flag) => flag !== '--seeds' && flag !== '4'))
    ).lines
    expect(JSON.parse(alone ?? '')).toMatchObject({ seeds: 1, steps: last.steps })
  })

  it('--set overrides generated settings and appears in the replay command', async () => {
    const set = ['--set', 'joinTimeoutMs=1', '--set', 'seeds=1', '--set', 'foundAloneAfterMs=0']
    const one = ['--seed', '7', '--nodes', '3', '--duration', '20s', '--json', ...set]
    const { code, lines } = await simulate(...one)
    expect(code).toBe(1)
    const { shrunk, replay } = JSON.parse(lines[0] ?? '')
    expect(shrunk.plan.settings).toMatchObject({ joinTimeoutMs: 1 })
    expect(replay).toBe(
      'skein simulate --seed 7 --nodes 3 --scenario swarm --duration 20s --set joinTimeoutMs=1 --set seeds=1 --set foundAloneAfterMs=0',
    )
  })

  it('reports a violation with a shrunk plan that reproduces it', async () => {
    const folder = folderForTest()
    const file = join(folder, 'plan.json')
    writeFileSync(file, JSON.stringify(RESTLESS))
    const svg = join(folder, 'run.svg')
    const { code, lines, stderr } = await simulate('--plan', file, '--json', '--diagram', svg)
    expect(stderr).toBe(`the diagram of seed 1 is in ${svg}`)
    expect(readFileSync(svg, 'utf8')).toMatch(/^<svg .*newcomersComeIn.*<\/svg>\n$/s)
    expect([code, lines.length]).toEqual([1, 2])
    const { violation, shrunk, replay } = JSON.parse(lines[0] ?? '')
    expect(violation).toMatchObject({ rule: 'newcomersComeIn', kind: 'liveness' })
    expect(shrunk.plan).toMatchObject({ nodes: 3, faults: [], faultsMs: 1 })
    expect(replay).toMatch(/^skein simulate --plan '\{.*\}'$/)
    const again = await simulate('--plan', JSON.stringify(shrunk.plan))
    expect(again.code).toBe(1)
    expect(again.lines[0]).toBe(
      `seed 1: newcomersComeIn broken at ${(shrunk.violation.atMs / 1000).toFixed(3)} s (liveness)`,
    )
    expect(again.lines.at(-1)).toMatch(/^1 seed: 0 safety and 1 liveness violations; /)
  })

  it('names the exemption and the remedy for two owners, and still exits with 0', async () => {
    const settings = { seeds: 1, dataDir: 'none', shards: 1 }
    const faults = [{ kind: 'cut', atMs: 5000, forMs: 25_000, nodes: [1] }]
    const { code, lines } = await simulate(
      '--plan',
      JSON.stringify({ seed: 1, nodes: 3, settings, faults, faultsMs: 30_000 }),
    )
    expect([code, ...lines.slice(-5)]).toEqual([
      0,
      expect.stringMatching(/^a unit or lock had two owners in 1 seed for [\d.]+ s, /),
      expect.stringMatching(/^ {2}exemption +noDataDir: /),
      expect.stringMatching(/^ {2}remedy +give every node a dataDir/),
      expect.stringMatching(/^ {2}replay +skein simulate --plan /),
      expect.stringMatching(/^1 seed: all rules kept; two owners in 1 seed for /),
    ])
  })

  it('applies a deadline from --set to a seed that would have the default one', async () => {
    const flags = ['--scenario', 'pause', '--seed', '1', '--nodes', '3', '--duration', '60s', '--json']
    const stepsWith = async (...sets: string[]) =>
      JSON.parse((await simulate(...flags, ...sets.flatMap((set) => ['--set', set]))).lines[0] ?? '').steps
    const given = await stepsWith('downAllWhenUnstableMs=4000')
    expect(given).toBe(await stepsWith('explicitDownAll=true'))
    expect(given).not.toBe(await stepsWith())
  })

  it('--no-shrink reports the violation without a smaller plan', async () => {
    const { code, lines } = await simulate('--plan', JSON.stringify(RESTLESS), '--json', '--no-shrink')
    const result = JSON.parse(lines[0] ?? '')
    expect([code, result.violation.rule, result.shrunk]).toEqual([1, 'newcomersComeIn', undefined])
  })

  it('warns of each fault in a plan that does not happen', async () => {
    const faults = [
      { kind: 'crash', atMs: 9000, nodes: [1] },
      { kind: 'crash', atMs: 3000, nodes: [7] },
      { kind: 'pause', atMs: 3000, on: 'memberLeft', nodes: [1] },
      { kind: 'cut', atMs: 3000, nodes: [1, 2, 3] },
      { kind: 'join', atMs: 3000, nodes: [2] },
      { kind: 'cut', atMs: 3000, forMs: 100, nodes: [2] },
    ]
    const { code, stderr } = await simulate(
      '--plan',
      JSON.stringify({ seed: 1, nodes: 3, faults, faultsMs: 5000 }),
    )
    expect(code).toBe(0)
    expect(stderr.split('\n')).toEqual([
      'warning: faults[0] (crash) comes too late: atMs 9000 is not before faultsMs 5000',
      'warning: faults[1] (crash) names nodes that never start: 7',
      'warning: faults[2] (pause) never happened: no node published memberLeft after 3000 ms',
      'warning: faults[3] (cut) had no effect: one of its sides had no node',
      'warning: faults[4] (join) had no effect: its nodes had already started',
    ])
  })

  it('warns of an ignored flag and of a scenario that ends before its first fault', async () => {
    const { stderr } = await simulate(
      '--scenario=partition',
      '--seed=1',
      '--nodes=3',
      '--duration=5s',
      '--crash=1',
    )
    expect(stderr).toMatch(/--crash is ignored.*\n.*partition has no fault/)
  })

  it.each([
    [['--nodes', '9..3'], /expected N or MIN\.\.MAX, from 1 to 10000/],
    [['--duration', '10'], /expected a time like 90s, 10m or 1h/],
    [['--scenario', 'calm'], /Allowed choices are swarm, units, .*quiet/],
    [['--seeds', '0'], /expected at least 1/],
    [['--workers', '0'], /expected at least 1/],
    [['--seed', '1', '--seeds', '3'], /cannot be used with option/],
    [['--plan', '{}', '--nodes', '3'], /cannot be used with option/],
    [['--plan', '{"seed":1}'], /the plan cannot be used: nodes is missing/],
    [['--diagram', 'no-such-folder/a.svg'], /the diagram cannot be written: ENOENT/],
    [['--set', 'observersMax'], /expected NAME=VALUE, as observersMax=2/],
    [['--set', 'observerMax=2'], /the settings cannot be used: settings has "observerMax": expected only/],
    [['--set', 'strategy=.5'], /strategy is 0\.5/],
    [['--scenario', 'scale', '--nodes', '2'], /--nodes is at least 3/],
    [['--set', 'strategy=best'], /settings\.strategy is "best": expected one of/],
    [['--plan', 'no-such-file'], /the plan cannot be used: ENOENT/],
  ])('wrong flags end with one sentence: %s', async (flags, message) => {
    const { code, lines, stderr } = await simulate(...flags)
    expect([code, lines]).toEqual([2, []])
    expect(stderr).toMatch(message)
    expect(stderr.split('\n')).toHaveLength(1)
  })

  it('stops on Ctrl-C and prints partial results', async () => {
    const flags = ['--scenario', 'quiet', '--seeds', '1000000', '--duration', '20s', '--json', '--verbose']
    const skein = new SkeinProcess(['simulate', ...flags])
    await skein.line(/"seed":/)
    skein.signal('SIGINT')
    expect(await skein.ended).toBe(130)
    const seeds = skein.lines.length - 1
    expect(skein.json.at(-1)).toMatchObject({ summary: true, seeds })
    expect(skein.stderr.join('\n')).toBe(`interrupted: ${seeds} of 1000000 seeds completed`)
  })
})
