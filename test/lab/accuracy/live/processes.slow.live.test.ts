/** Runs engine C with real processes and checks that none is left behind. */
import { spawnSync } from 'node:child_process'
import { afterEach, expect, it } from 'vitest'
import { SkeinProcess } from '../../../cli/process.js'
import { waitFor } from '../../../support/wait.js'

const TIMEOUT_MS = 100_000
let running: SkeinProcess | undefined

afterEach(() => running?.kill())

function run(...flags: string[]): SkeinProcess {
  running = new SkeinProcess(['accuracy', '--engines', 'C', '--json', ...flags])
  return running
}

interface Child {
  readonly pid: number
  readonly state: string
}

/** Lists processes with their `ps` state. T means stopped. */
function processes(...which: string[]): Child[] {
  const { stdout } = spawnSync('ps', ['-o', 'pid=,stat=', ...which], { encoding: 'utf8' })
  const lines = stdout.split('\n').filter((line) => line.trim() !== '')
  return lines.map((line) => {
    const [pid, state = ''] = line.trim().split(/\s+/)
    return { pid: Number(pid), state }
  })
}

it('detects a kill after the second refused connection, first on one link and then everywhere', {
  timeout: TIMEOUT_MS,
}, async () => {
  const benchmark = run('--quick', '--scenarios', 'S12')
  expect(await benchmark.ended).toBe(0)
  const times = benchmark.json.map(({ level, tdP50Ms, parameters }) => ({ level, tdP50Ms, parameters }))
  expect(times).toMatchObject([
    { level: 'link', parameters: { crash: 'SIGKILL', nodes: 20 } },
    { level: 'cluster', parameters: { crash: 'SIGKILL', nodes: 20 } },
  ])
  const [first, all] = times.map(({ tdP50Ms }) => tdP50Ms as number) as [number, number]
  expect(first).toBeGreaterThan(50)
  expect(all).toBeGreaterThanOrEqual(first)
})

it('leaves nothing behind when it is killed, not even processes that are stopped', {
  timeout: TIMEOUT_MS,
}, async () => {
  const benchmark = run('--scenarios', 'S6')
  const children = () => processes('--ppid', String(benchmark.pid))
  await waitFor(() => children().some(({ state }) => state.startsWith('T')), { timeoutMs: TIMEOUT_MS })
  const pids = children().map(({ pid }) => pid)
  await benchmark.kill()
  await waitFor(() => processes('-p', pids.join()).every(({ state }) => state.startsWith('Z')), {
    timeoutMs: TIMEOUT_MS,
  })
})
