/** Runs load tests and writes their results to the terminal and to files. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SkeinError } from '../../../base/errors.js'
import { EXIT } from '../../../cli/exit.js'
import { printCodedFailure } from '../../../cli/failure.js'
import { linePrinter } from '../../../cli/line-printer.js'
import { isLive, painter, wantsColours } from '../../../cli/style.js'
import { wrapText } from '../../../cli/wrap-text.js'
import { durationText } from '../../../cluster/text/duration.js'
import { runAtFittingFactor } from '../../load/dilation/auto.js'
import { comparableRuns, type Growth, growthOf } from '../../load/growth.js'
import type { Pulse } from '../../load/host-protocol.js'
import { describeLoad, type LoadListener, type LoadPlan, type LoadRun, runLoad } from '../../load/load.js'
import { HostCoordinator } from '../../load/machines/coordinator.js'
import { THIS_MACHINE } from '../../load/machines/this-machine.js'
import { loadReport } from '../../load/report/load-report.js'
import type { LoadReport, Measured } from '../../load/report/report-data.js'
import type { HostFacts, LoadResult } from '../../load/result.js'
import type { SetupFacts } from '../../load/setup/node-setup.js'
import { dilationNote } from '../../load/verdicts/dilation.js'
import { figuresOf } from '../../load/verdicts/figures.js'
import { checkLimits, type Limit, readLimit } from '../../load/verdicts/limits.js'
import { summaryOf } from '../../load/verdicts/summary.js'
import { flowText } from '../../load/work/flows.js'
import { describeMachine, machineText } from '../../report/machine.js'
import { StatusLine } from '../status-line.js'
import { endingOf } from './ending.js'
import type { LoadConfig } from './flags.js'
import {
  growthLines,
  hostLine,
  overloadLines,
  resultLines,
  setupLines,
  verdictLines,
} from './result-lines.js'

export interface LoadOutput {
  readonly json: boolean
  /** Prints the membership work of each scenario. */
  readonly details: boolean
  /** Path of the HTML report to write. */
  readonly report?: string | undefined
  /** Directory for the JSON file with all measurements. */
  readonly results?: string | undefined
}

export class LoadRunner {
  private readonly startedAt = new Date()
  private readonly machine = machineText(describeMachine())
  private readonly printLine = linePrinter()
  private readonly paint = painter(wantsColours(process.stdout))
  private readonly progress: LoadProgress
  /** Why `--dilate auto` started again. */
  private readonly restarts: string[] = []
  private readonly results: LoadResult[] = []
  private facts: SetupFacts | undefined
  private limits: readonly Limit[] = []
  private hosts: readonly HostFacts[] = []

  constructor(
    private readonly config: LoadConfig,
    private readonly output: LoadOutput,
  ) {
    this.progress = new LoadProgress(config.dilation !== undefined)
  }

  /** Resolves with the exit code. A signal ends the test early with partial results. */
  async run(): Promise<number> {
    const { exit, failure } = await endingOf((signal) => this.test(signal))
    this.progress.close()
    const { json } = this.output
    const measured = this.measured(failure?.message.split('\n')[0])
    const { growth, verdicts, results } = measured
    const summary = summaryOf(measured)
    if (growth !== undefined) this.print(json ? [JSON.stringify({ growth })] : growthLines(growth))
    if (results.length > 0 || exit !== EXIT.notBegun) {
      if (!json)
        this.print([...overloadLines(results, this.paint), ...verdictLines(verdicts, summary, this.paint)])
      else if (verdicts.length > 0) this.print([JSON.stringify({ verdicts })])
      if (json && failure === undefined && (!summary.hasPassed || summary.hasWarnings))
        this.printToStderr([...summary.notes, summary.verdict].join('\n'))
    }
    // An earlier report is worth more than an empty one.
    if (results.length > 0) writeOutputFiles({ ...measured, summary }, this.output)
    if (failure !== undefined) printCodedFailure(failure)
    return exit === EXIT.done && !summary.hasPassed ? EXIT.failed : exit
  }

  private async test(signal: AbortSignal): Promise<void> {
    const { plans, coordinator: coordinatorConfig } = this.config
    const described: SetupFacts[] = []
    for (const plan of plans) described.push(await describeLoad(plan, signal))
    this.facts = described[0]!
    this.limits = limitsOf(this.config, this.facts)
    const coordinator =
      coordinatorConfig &&
      (await HostCoordinator.gather(coordinatorConfig, (line) => this.printToStderr(line), signal))
    try {
      if (!this.output.json)
        this.print([...setupLines(this.facts), ...(coordinator?.facts().map(hostLine) ?? [])])
      const run = { machines: coordinator ?? THIS_MACHINE, listener: this.listener(), signal }
      for (const [i, plan] of plans.entries()) await this.runPlan(plan, { ...run, facts: described[i]! })
    } finally {
      this.hosts = coordinator?.facts() ?? []
      await coordinator?.close()
    }
  }

  private async runPlan(plan: LoadPlan, run: LoadRun): Promise<void> {
    const { dilation } = this.config
    if (dilation !== 'auto')
      return runLoad(plan, {
        ...run,
        dilation: dilation === undefined ? undefined : { min: dilation, max: dilation },
      })
    const first = this.results.length
    await runAtFittingFactor(plan, run, ({ line, advice, sustained }, { max }) => {
      this.results.length = first
      const sign =
        advice === undefined
          ? `${sustained!.nodeId} filled its event loop`
          : `${line.loopLagP99Ms} ms of event loop lag`
      const note = `At ${line.dilation}x, ${line.scenario} overloaded the machine (${sign}), so the test started again at ${max}x.`
      this.restarts.push(note)
      this.announce(note)
    }).finally(() => {
      if (this.output.json) for (const result of this.results.slice(first)) this.printResult(result)
    })
  }

  private listener(): LoadListener {
    const { progress, config, output } = this
    return {
      starting: ({ min, max }) => {
        if (max > 1) this.announce(dilationNote(max, min < max))
      },
      doing: (scenario, remainingMs) => progress.doing(scenario, remainingMs),
      pulse: isLive(process.stderr) ? (pulses) => progress.pulse(pulses) : undefined,
      result: (result) => {
        this.results.push(result)
        // A program that reads the JSON must not see a result that a restart discards.
        if (!(output.json && config.dilation === 'auto')) this.printResult(result)
      },
    }
  }

  private printResult(result: LoadResult): void {
    const { output } = this
    if (!output.json) return this.print(resultLines(result, this.paint, output.details))
    this.print([JSON.stringify(figuresOf(result))])
    if (result.advice !== undefined) this.printToStderr(`${result.line.scenario}: ${result.advice.text}`)
  }

  private announce(text: string): void {
    if (this.output.json) this.printToStderr(text)
    else this.print(wrapText(text))
  }

  private measured(breakdown: string | undefined): Measured {
    const { startedAt, machine, facts, results, hosts } = this
    const { settings = {}, flows = [], replaced = [] } = facts ?? {}
    const notes = [
      ...this.restarts,
      ...(breakdown === undefined ? [] : [`The test was aborted: ${breakdown}.`]),
      ...(replaced.length === 0 ? [] : [`The test overrode these options: ${replaced.join(', ')}.`]),
    ]
    const command = ['skein', ...process.argv.slice(2).map(quoted)].join(' ')
    return {
      run: {
        command,
        startedAt: startedAt.toISOString(),
        tookMs: Date.now() - startedAt.getTime(),
        machine,
        notes,
      },
      settings,
      flows: Object.fromEntries(flows.map((flow) => [flow.name, flowText(flow)])),
      hosts,
      results,
      growth: growthAmong(results),
      verdicts: checkLimits(this.limits, this.config.plans, results),
      breakdown,
    }
  }

  private print(lines: readonly string[]): void {
    this.progress.clear()
    for (const line of lines) this.printLine(line)
  }

  private printToStderr(line: string): void {
    this.progress.clear()
    console.error(line)
  }
}

/** Parses the limits. Throws `ERR_SKEIN_INVALID_OPTION`. */
function limitsOf({ limits, plans }: LoadConfig, { flows }: SetupFacts): readonly Limit[] {
  const { scenarios, setup } = plans[0]!
  const measurable = {
    scenarios,
    flows: flows.map(({ name }) => name),
    hasProgram: setup.program !== undefined,
  }
  return limits.map(({ text, place = '--expect' }) => {
    try {
      return readLimit(text, measurable)
    } catch (error) {
      throw new SkeinError('ERR_SKEIN_INVALID_OPTION', `${place}: ${(error as Error).message}`)
    }
  })
}

/** Quotes an argument for a POSIX shell. */
function quoted(argument: string): string {
  return /^[\w%+,./:=@-]+$/.test(argument) ? argument : `'${argument.replaceAll("'", `'\\''`)}'`
}

function growthAmong(results: readonly LoadResult[]): Growth | undefined {
  const comparable = comparableRuns(results)
  return new Set(comparable.map(({ line }) => line.nodes)).size < 2 ? undefined : growthOf(comparable)
}

function writeOutputFiles(data: LoadReport, { report, results }: LoadOutput): void {
  if (report !== undefined) {
    writeFileSync(report, loadReport(data))
    console.error(`Wrote the report to ${report}`)
  }
  if (results === undefined) return
  mkdirSync(results, { recursive: true })
  const file = join(results, `load-${data.run.startedAt.replaceAll(':', '-').slice(0, 19)}.json`)
  writeFileSync(file, `${JSON.stringify(data)}\n`)
  console.error(`Wrote the results to ${file}`)
}

const LOG_EVERY_MS = 30_000

/** Shows the status of a load test: in place on a terminal, and otherwise as an occasional line. */
class LoadProgress extends StatusLine {
  private readonly startedMs = performance.now()
  private readonly logging: NodeJS.Timeout | undefined
  private scenario = { name: 'starting', remainingMs: () => 0 }
  private figures = ''
  private last: { readonly atMs: number; readonly cpuMs: number; readonly messages: number } | undefined

  /** With `logs`, progress is also printed when standard error is not a terminal. */
  constructor(logs: boolean) {
    super(() => this.status())
    if (logs && !isLive(process.stderr))
      this.logging = setInterval(() => console.error(this.status()), LOG_EVERY_MS)
  }

  doing(name: string, remainingMs: () => number): void {
    this.scenario = { name, remainingMs }
  }

  override close(): void {
    clearInterval(this.logging)
    super.close()
  }

  private status(): string {
    const { name, remainingMs } = this.scenario
    const left = remainingMs() < 1000 ? '' : `, about ${durationText(remainingMs())} left`
    return `[${durationText(performance.now() - this.startedMs)}${left}] ${name}${this.figures}`
  }

  pulse(pulses: readonly Pulse[]): void {
    const sum = (of: (pulse: Pulse) => number): number =>
      pulses.reduce((total, pulse) => total + of(pulse), 0)
    const nodes = sum((pulse) => pulse.nodes)
    const now = {
      atMs: performance.now(),
      cpuMs: sum(({ cpuMs }) => cpuMs),
      messages: sum(({ messages }) => messages),
    }
    const before = this.last ?? now
    this.last = now
    const seconds = Math.max(1, now.atMs - before.atMs) / 1000
    // The totals drop when a process exits.
    const rate = (key: 'cpuMs' | 'messages'): number => Math.max(0, (now[key] - before[key]) / seconds)
    const lagMs = Math.max(...pulses.map(({ loopLagP99Ms }) => loopLagP99Ms))
    this.figures = `: ${[
      `${nodes} nodes`,
      `${Math.floor((100 * sum(({ agreeing }) => agreeing)) / Math.max(1, nodes))} % converged`,
      `${Math.round(rate('messages'))} messages/s`,
      `CPU ${Math.round(rate('cpuMs') / 10)} %`,
      `${Math.round(sum(({ rssKiB }) => rssKiB) / 1024)} MiB`,
      `event loop lag ${Math.round(lagMs)} ms`,
    ].join(', ')}`
  }
}
