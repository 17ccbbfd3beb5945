/**
 * Six agents each compute one part of a job. One is killed and restarts on another port, and one is paused.
 * The others keep working, and the result equals that of an undisturbed run.
 *
 * Run it with `npm run example -- long-job`. `--json` prints only the summary, `--seed 7` fixes the data and
 * the fault times, and `--steps 300` shortens the job.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Agent, type AgentLine } from './fleet.js'
import { resultOf, undisturbed } from './job.js'

const AGENTS = 6
/** A run that takes this long has failed. */
const RUN_MS_MAX = 120_000
/** Longer than failure detection, and shorter than the agents' `stableAfterMs`. */
const PAUSE_MS = 2500
/** The delay before the killed agent restarts. */
const ABSENCE_MS = 1000

const { values } = parseArgs({
  options: { json: { type: 'boolean' }, seed: { type: 'string' }, steps: { type: 'string' } },
})
const STEPS = Number(values.steps ?? 600)
const seed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 31))
const startedMs = performance.now()
const say = (text: string) => {
  if (values.json === true) return
  console.log(`${((performance.now() - startedMs) / 1000).toFixed(1).padStart(5)} s  ${text}`)
}

/** The progress of one part, across restarts. */
interface Progress {
  agent: Agent
  address: string
  /** The highest step reached, and when. */
  furthest: number
  lastMs: number
  stepsRun: number
  longestGapMs: number
  lostMs: number
  digest: string | undefined
}

class Run {
  readonly #folder = mkdtempSync(join(tmpdir(), 'skein-long-job-'))
  readonly #parts: Progress[] = []
  #fault: Error | undefined

  async start(): Promise<void> {
    for (let part = 0; part < AGENTS; part++) {
      this.#parts.push(emptyProgress())
      this.#launch(part)
      // Later agents use the earlier ones as seeds.
      if (part === 0) await this.until(() => this.#part(0).address !== '')
    }
    await this.until(() => this.#parts.every(({ stepsRun }) => stepsRun > 0))
    say(`${AGENTS} agents are running ${STEPS} steps each`)
  }

  /** Kills an agent, and restarts its nodeId on another port. */
  async kill(part: number): Promise<void> {
    const progress = this.#part(part)
    const { address, furthest, lastMs } = progress
    await progress.agent.kill()
    say(`n${part} is killed at step ${furthest}`)
    progress.address = ''
    await sleep(ABSENCE_MS)
    this.#launch(part)
    await this.until(() => progress.furthest > furthest)
    progress.lostMs = performance.now() - lastMs
    say(`n${part} is back at ${progress.address} (was ${address}), and has caught up`)
  }

  async pause(part: number): Promise<void> {
    const { agent } = this.#part(part)
    agent.pause()
    say(`n${part} is paused`)
    await sleep(PAUSE_MS)
    agent.resume()
    say(`n${part} resumes`)
  }

  async result(): Promise<string> {
    await this.until(() => this.#parts.every(({ digest }) => digest !== undefined))
    return resultOf(this.#parts.map(({ digest }) => digest as string))
  }

  redoneSteps(): number {
    return this.#parts.reduce((sum, { stepsRun }) => sum + stepsRun - STEPS, 0)
  }

  lostMs(): number {
    return Math.round(Math.max(...this.#parts.map(({ lostMs }) => lostMs)))
  }

  /** The longest gap in the progress of all other parts. */
  othersPausedMs(disturbed: readonly number[]): number {
    const others = this.#parts.filter((_, part) => !disturbed.includes(part))
    return Math.round(Math.max(...others.map(({ longestGapMs }) => longestGapMs)))
  }

  async end(): Promise<void> {
    await Promise.all(this.#parts.map(({ agent }) => agent.kill()))
    rmSync(this.#folder, { recursive: true, force: true })
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) {
      if (this.#fault !== undefined) throw this.#fault
      if (performance.now() - startedMs > RUN_MS_MAX) throw new Error(`not within ${RUN_MS_MAX} ms: ${holds}`)
      await sleep(10)
    }
  }

  #part(part: number): Progress {
    return this.#parts[part] as Progress
  }

  #launch(part: number): void {
    const nodeId = `n${part}`
    const seeds = this.#parts.map(({ address }) => address).filter((address) => address !== '')
    const options = { nodeId, part, seed, steps: STEPS, dataDir: join(this.#folder, nodeId), seeds }
    this.#part(part).agent = new Agent(
      options,
      (line) => this.#hear(part, line),
      (error) => {
        this.#fault ??= error
      },
    )
  }

  #hear(part: number, line: AgentLine): void {
    const progress = this.#part(part)
    if (line.type === 'up') progress.address = line.address
    else if (line.type === 'done') progress.digest = line.digest
    else if (line.type === 'from') {
      if (line.step > 0) say(`n${part} restored its part at step ${line.step}`)
    } else {
      const nowMs = performance.now()
      progress.stepsRun += 1
      if (line.step <= progress.furthest) return
      if (progress.furthest > 0)
        progress.longestGapMs = Math.max(progress.longestGapMs, nowMs - progress.lastMs)
      progress.furthest = line.step
      progress.lastMs = nowMs
    }
  }
}

function emptyProgress(): Progress {
  const numbers = { furthest: 0, lastMs: 0, stepsRun: 0, longestGapMs: 0, lostMs: 0 }
  return { ...numbers, agent: undefined as never, address: '', digest: undefined }
}

/** A reproducible number from 0 to 1, derived from the seed. */
function chance(use: number): number {
  return ((Math.imul(seed + use, 0x9e3779b1) ^ Math.imul(seed, 0x85ebca6b)) >>> 0) / 2 ** 32
}

const run = new Run()
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.on(signal, () => void run.end().then(() => process.exit(1)))
let isEqual = false
try {
  await run.start()
  const killed = Math.floor(chance(1) * AGENTS)
  const paused = (killed + 1 + Math.floor(chance(2) * (AGENTS - 1))) % AGENTS
  // A step takes about 20 ms, so both faults occur during the job.
  await sleep(chance(3) * STEPS * 7)
  await run.kill(killed)
  await sleep(chance(4) * 500)
  await run.pause(paused)
  const result = await run.result()
  isEqual = result === undisturbed(seed, AGENTS, STEPS)
  say(
    `the result is ${result.slice(0, 16)}…, ${isEqual ? 'equal to' : 'NOT equal to'} that of an undisturbed run`,
  )
  const figures = {
    kills: 1,
    redoneSteps: run.redoneSteps(),
    lostMs: run.lostMs(),
    othersPausedMs: run.othersPausedMs([killed, paused]),
  }
  say(
    `${figures.redoneSteps} of ${AGENTS * STEPS} steps were done twice, and n${killed} lost ${figures.lostMs} ms`,
  )
  say(`no other agent paused for more than ${figures.othersPausedMs} ms`)
  console.log(JSON.stringify({ summary: true, bitEqual: isEqual, ...figures, seed }))
} finally {
  await run.end()
}
process.exitCode = isEqual ? 0 : 1
