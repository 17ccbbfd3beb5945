/** What a dilated test measures and says about the program's own work. */
import { expect, it } from 'vitest'
import { isWorthRestarting } from '../../../src/lab/load/dilation/auto.js'
import { CpuAccounts, HandlerCall } from '../../../src/lab/load/dilation/cpu-accounts.js'
import { FindingsLog } from '../../../src/lab/load/dilation/findings-log.js'
import type { LoadResult, Stall } from '../../../src/lab/load/result.js'
import { summaryOf } from '../../../src/lab/load/verdicts/summary.js'
import { measured, result } from './results.js'

const summary = (...results: LoadResult[]) => summaryOf(measured(results))

/** An event loop that is dilated ten times. */
function loop() {
  const time = { cpuMs: 0, nowMs: 0, idleMs: 0 }
  const stalls: Stall[] = []
  const clocks = { cpuMs: () => time.cpuMs, nowMs: () => time.nowMs, idleMs: () => time.idleMs }
  const accounts = new CpuAccounts(clocks, 2000, (stall) => stalls.push(stall))
  const pass = (cpuMs: number, nowMs = cpuMs / 10, idleMs = 0) => {
    time.cpuMs += cpuMs
    time.nowMs += nowMs
    time.idleMs += idleMs
  }
  /** Spreads `count` reads of the clock over the given times. */
  const read = (count: number, cpuMs: number, nowMs = cpuMs / 10, isByProgram = true) => {
    for (let i = 0; i < count; i++) {
      pass(cpuMs / count, nowMs / count)
      accounts.clockRead(() => isByProgram)
    }
  }
  return { accounts, stalls, pass, read, a: accounts.of('a'), b: accounts.of('b') }
}

it('charges neither a request nor a stall with the time of other nodes', () => {
  const { accounts, stalls, pass, a, b } = loop()
  const call = new HandlerCall('render')
  for (const _ of [1, 2]) {
    accounts.enter(a, call)
    pass(50)
    accounts.enter(b)
    pass(1500)
  }
  accounts.startTask(a)
  expect([call.cpuMs, accounts.behindMs]).toEqual([100, 0])
  expect(stalls).toEqual([{ nodeId: 'b', blockedMs: 3000 }])
})

it('takes a blocking wait for a stall, but not idle time or a series of tasks', () => {
  const { accounts, stalls, pass, a } = loop()
  accounts.startTask(a)
  pass(0, 9000, 9000)
  for (const _ of [1, 2, 3]) {
    accounts.startTask(a)
    pass(1000)
  }
  accounts.startTask(a)
  expect(accounts.behindMs).toBe(2700)
  pass(0, 4000)
  accounts.startTask(accounts.overhead)
  expect(stalls).toEqual([{ nodeId: 'a', blockedMs: 4000 }])
})

it.each([
  [[400, 400, 1], 0, /^Failed.*handler "render" needs more CPU time.* 2 of 3 requests/],
  [[400, 1, 1], 0, /^Passed with warnings.*handler "render"/],
  [[100], 200, /^Passed with warnings.*may time out on real machines/],
  [[100], 0, /^Passed \(/],
])('judges requests of %j ms behind %i ms of work', (timesMs, behindMs, verdict) => {
  const log = new FindingsLog()
  for (const cpuMs of timesMs) log.handled({ ...new HandlerCall('render'), cpuMs }, 256, behindMs)
  expect(summary(result({ dilation: 4 }, { findings: log.take() })).verdict).toMatch(verdict)
})

const UNCERTAIN = /^Passed with warnings.*"render" may time out.*polls the clock/

it.each([
  { code: 'a spin of 10 ms', cpuMs: 100, reads: 9999, verdict: /^Passed \(/ },
  { code: 'a spin of 40 ms', cpuMs: 400, reads: 9999, verdict: UNCERTAIN },
  { code: 'a time slice with short steps', cpuMs: 400, reads: 1000, verdict: UNCERTAIN },
  { code: 'a spin that yields', cpuMs: 0.1, reads: 1, callbacks: 4000, verdict: UNCERTAIN },
  { code: 'a spin of 400 ms', cpuMs: 4000, reads: 9999, verdict: /^Failed/ },
  { code: 'that spin on a busy machine', cpuMs: 500, busyMs: 400, reads: 9999, verdict: /^Failed/ },
  { code: 'work with some timestamps', cpuMs: 400, reads: 10, verdict: /^Failed/ },
  { code: 'work that logs each step', cpuMs: 270, reads: 60, verdict: /^Failed/ },
  { code: 'work that logs and yields', cpuMs: 4, reads: 2, callbacks: 100, verdict: /^Failed/ },
  { code: 'work after many timestamps', cpuMs: 5, reads: 9999, workMs: 400, verdict: /^Failed/ },
  { code: 'a fan-out', cpuMs: 400, reads: 9999, isByProgram: false, verdict: /^Failed/ },
])('judges $code against a timeout', (row) => {
  const { cpuMs, busyMs, reads, workMs = 0, callbacks = 1, isByProgram, verdict } = row
  const { accounts, pass, read, a } = loop()
  const [call, log] = [new HandlerCall('render'), new FindingsLog()]
  for (let i = 0; i < callbacks; i++) {
    accounts.startTask(a, call)
    read(reads, cpuMs, busyMs, isByProgram)
    pass(workMs)
  }
  accounts.startTask(a)
  log.handled(call, 256, 0)
  expect(summary(result({ dilation: 10 }, { findings: log.take() })).verdict).toMatch(verdict)
})

it('only warns of a node that spins, and does not let it hide a node that computes', () => {
  const { accounts, stalls, pass, read, a, b } = loop()
  const judged = () => {
    accounts.startTask(accounts.overhead)
    const findings = { handlers: [], stalls, outside: [] }
    return summary(result({ dilation: 10 }, { sustained: accounts.sustained(), findings }))
  }
  accounts.startTask(a)
  read(2 ** 14, 5000)
  expect(judged().verdict).toMatch(
    /^Passed with.*a may need more than one core.*polls the clock.*a may stall/,
  )
  expect(judged().notes).toEqual([expect.stringContaining('process.cpuUsage()')])
  accounts.startTask(b)
  pass(2500)
  expect(judged().verdict).toMatch(/^Failed.*b needs 2.5 cores at rest.*b blocked its event loop/)
})

const resting = (nodes: number, cpuMsPerSecond: number, loopShare = 0.4) =>
  result({ nodes, dilation: 4 }, { sustained: { nodeId: 'node-0', type: 'rank', cpuMsPerSecond, loopShare } })

it('fails a node that needs more than a core at rest, and makes it the scaling limit', () => {
  const { verdict, answers } = summary(resting(10, 800), resting(20, 1600))
  expect(verdict).toMatch(/^Failed.*node-0 needs 1.6 cores at rest \(in handler "rank"\)/)
  expect(answers.at(-1)).toMatchObject({ answer: 'Between 10 and 20 nodes', isBad: true })
})

it('starts again, or warns, if a full event loop hides what a node needs', () => {
  expect(summary(resting(3, 700, 0.99)).verdict).toContain('node-0 may need more than one core')
  const runs = [resting(3, 700, 0.99), resting(3, 700), resting(3, 1600, 0.99)]
  expect(runs.map((run) => isWorthRestarting(run, []))).toEqual([true, false, false])
})

it("only notes the first seed's burst while nodes join", () => {
  const busiestNode = { nodeId: 'node-0', cpuMsPerSecond: 600, peakCpuMsPerSecond: 1400 }
  const form = result({ dilation: 4, busiestNode })
  expect(summary(form)).toMatchObject({ hasWarnings: false, notes: [expect.stringContaining('1.4 cores')] })
  expect(summary({ ...form, atRest: { ...form.line } }).hasWarnings).toBe(true)
  expect(summary(result({ ...form.line, scenario: 'crash:1' })).hasWarnings).toBe(true)
})

it('warns of outside services only if time is dilated', () => {
  const findings = { handlers: [], stalls: [], outside: ['a child process'] }
  expect([1, 2].map((dilation) => summary(result({ dilation }, { findings })).hasWarnings)).toEqual([
    false,
    true,
  ])
})
