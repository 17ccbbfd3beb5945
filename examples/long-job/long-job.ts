/**
 * The ten-hour job, in seconds: six agents work on a part each. One is killed on the way and comes back under the same nodeId on another port;
 * another one stands still for a while. Nobody else stops, and the result has the same bits as that of an undisturbed run.
 *
 * Run it with `npm run example -- long-job`. `--json` prints the summary alone, `--seed 7` takes the same data and the same times for the faults
 * again, `--steps 300` makes it shorter.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Agent, type AgentLine } from './fleet.js'
import { resultOf, undisturbed } from './job.js'

const AGENTS = 6
/** Far more than it may take: something has gone wrong then. */
const RUN_MS_MAX = 120_000
/** Longer than it takes to find out, shorter than `stableAfterMs` of the agents. */
const PAUSE_MS = 2500
/** Until somebody has started the killed node anew. */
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

/** What is known of one part, through all processes that have worked on it. */
interface Progress {
  agent: Agent
  address: string
  /** The furthest step that was ever reached, and when. */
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
      // Whoever comes later joins through those that are there.
      if (part === 0) await this.until(() => this.#part(0).address !== '')
    }
    await this.until(() => this.#parts.every(({ stepsRun }) => stepsRun > 0))
    say(`${AGENTS} agents are at work, on ${STEPS} steps each`)
  }

  /** The process goes without a word, and its nodeId comes back on another port. */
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
    say(`n${part} is back at ${progress.address}, before at ${address}, and further than it was`)
  }

  async pause(part: number): Promise<void> {
    const { agent } = this.#part(part)
    agent.pause()
    say(`n${part} stands still`)
    await sleep(PAUSE_MS)
    agent.resume()
    say(`n${part} goes on`)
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

  /** The longest that any part but these has stood still. */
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
      if (line.step > 0) say(`n${part} has its part again, as it was at step ${line.step}`)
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

/** From 0 to 1: one number for each use, by the seed. */
function chance(use: number): number {
  return ((Math.imul(seed + use, 0x9e3779b1) ^ Math.imul(seed, 0x85ebca6b)) >>> 0) / 2 ** 32
}

const run = new Run()
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.once(signal, () => void run.end().then(() => process.exit(1)))
let isEqual = false
try {
  await run.start()
  const killed = Math.floor(chance(1) * AGENTS)
  const paused = (killed + 1 + Math.floor(chance(2) * (AGENTS - 1))) % AGENTS
  // A step takes some 20 ms: both are on the way then.
  await sleep(chance(3) * STEPS * 7)
  await run.kill(killed)
  await sleep(chance(4) * 500)
  await run.pause(paused)
  const result = await run.result()
  isEqual = result === undisturbed(seed, AGENTS, STEPS)
  say(`the result is ${result.slice(0, 16)}…, ${isEqual ? 'as' : 'NOT as'} that of an undisturbed run`)
  const figures = {
    kills: 1,
    redoneSteps: run.redoneSteps(),
    lostMs: run.lostMs(),
    othersPausedMs: run.othersPausedMs([killed, paused]),
  }
  say(
    `${figures.redoneSteps} of ${AGENTS * STEPS} steps were done twice, and n${killed} lost ${figures.lostMs} ms`,
  )
  say(`nobody else stood still for more than ${figures.othersPausedMs} ms`)
  console.log(JSON.stringify({ summary: true, bitEqual: isEqual, ...figures, seed }))
} finally {
  await run.end()
}
process.exitCode = isEqual ? 0 : 1
