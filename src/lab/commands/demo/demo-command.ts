/** `skein demo`: real agents on loopback, driven through a script of faults. */
import { randomBytes } from 'node:crypto'
import { Command, InvalidArgumentError, Option } from 'commander'
import { errorText } from '../../../base/errors.js'
import type { Line } from '../../../cli/agent-lines.js'
import { EXIT, exitHelp, onEndingSignal } from '../../../cli/exit.js'
import { whole } from '../../../cli/flag-parser.js'
import { stdoutSink } from '../../../cli/stdout.js'
import { isLive, wantsColours } from '../../../cli/style.js'
import { freePorts } from '../../live/free-ports.js'
import type { DemoContext } from './context.js'
import type { Stamped } from './demo-agent.js'
import { DemoFleet } from './fleet.js'
import { type Departed, memberRows } from './member-table.js'
import { jsonReporter, type Reporter, type StepName, type Summary } from './report.js'
import { form } from './steps/form.js'
import { kill, rejoin } from './steps/kill.js'
import { duplicate, leave } from './steps/leave.js'
import { pause, quiet, stall } from './steps/pause.js'
import { stray } from './steps/stray.js'
import { Timeline } from './timeline.js'

interface DemoFlags {
  readonly nodes: number
  readonly quietMs: number
  readonly transport: 'auto' | 'native' | 'net'
  readonly json: boolean
}

/** Much lower than the default, to keep the demo short. */
const STABLE_AFTER_MS = 2000

/** Three is the smallest cluster that survives a failure. More than twenty overload one machine. */
const NODES = { min: 3, max: 20 } as const

export function demoCommand(): Command {
  return new Command('demo')
    .description('start a local cluster, inject faults, and show how it reacts')
    .option('--nodes <n>', `number of agents, ${NODES.min} to ${NODES.max}`, nodeCount, 5)
    .option('--quiet-ms <ms>', 'length of the fault-free period that checks for false positives', whole, 3000)
    .addOption(
      new Option('--transport <kind>', 'transport of the agents')
        .choices(['auto', 'native', 'net'])
        .default('auto'),
    )
    .option('--json', 'print one JSON object per line', false)
    .addHelpText('after', exitHelp({ done: 'all steps passed', failed: 'a step failed' }))
    .action(async (flags: DemoFlags) => {
      process.exitCode = await runDemo(flags)
    })
}

function nodeCount(value: string): number {
  const nodes = whole(value)
  if (nodes >= NODES.min && nodes <= NODES.max) return nodes
  throw new InvalidArgumentError(
    `expected ${NODES.min} to ${NODES.max}: a majority must survive the loss of one`,
  )
}

/** Returns a writer that stops the agents and exits if the output fails. */
function demoOutput(fleet: DemoFleet, summary: Summary): (text: string) => void {
  const end = (error: Error) => {
    if (summary.error !== undefined) return
    summary.error = `output failed: ${error.message}`
    void fleet.stop().finally(() => process.exit(EXIT.failed))
  }
  const sink = stdoutSink(end)
  return (text) => {
    try {
      sink(text)
    } catch (error) {
      end(error as Error)
    }
  }
}

/** Resolves with the exit code, after every agent has ended. */
async function runDemo(flags: DemoFlags): Promise<number> {
  const startedMs = performance.now()
  const sinceStartMs = () => Math.round(performance.now() - startedMs)
  const clusterName = `demo-${randomBytes(3).toString('hex')}`
  const fleet = new DemoFleet({ clusterName, stableAfterMs: STABLE_AFTER_MS, transport: flags.transport })
  const summary: Summary = { ok: false, nodes: flags.nodes }
  const report = reporter(flags, fleet, demoOutput(fleet, summary), sinceStartMs)
  fleet.onLine((agent, line) => report.event(agent, line))
  const board = new Board(fleet, report)
  const unhook = onEndingSignal((signal) => {
    unhook()
    summary.error = `interrupted by ${signal}`
    void fleet.stop().finally(() => process.exit(EXIT[signal]))
  })
  try {
    // One port per node, plus one each for the restarted node and the duplicate.
    const ports = await freePorts(flags.nodes + 2)
    const { nodes, quietMs } = flags
    const ctx: DemoContext = {
      fleet,
      report,
      summary,
      nodes,
      clusterName,
      stableAfterMs: STABLE_AFTER_MS,
      quietMs,
      takePort: () => ports.shift()!,
      showTable: () => board.show(),
    }
    const intro = `${nodes} agents of cluster ${clusterName} on 127.0.0.1; keepMajority waits for ${STABLE_AFTER_MS} ms of stability`
    report.intro(intro, { nodes, cluster: clusterName, stableAfterMs: STABLE_AFTER_MS, quietMs })
    await runScript(ctx)
  } catch (error) {
    summary.failedStep ??= 'setup'
    summary.error ??= errorText(error)
    report.failed(summary.error)
  } finally {
    board.stop()
    await fleet.stop()
    unhook()
  }
  report.summary(summary)
  return summary.ok ? EXIT.done : EXIT.failed
}

/** A terminal gets a table that is redrawn; a pipe, a file or a dumb terminal gets lines. */
function reporter(
  flags: DemoFlags,
  fleet: DemoFleet,
  write: (text: string) => void,
  sinceStartMs: () => number,
): Reporter {
  if (flags.json) return jsonReporter(write, sinceStartMs)
  const { stdout } = process
  const screen = {
    write,
    live: isLive(stdout),
    coloured: wantsColours(stdout),
    columns: () => stdout.columns ?? 80,
  }
  return new Timeline(screen, sinceStartMs, () => fleet.responsive[0])
}

/** Debounces the events that several agents emit for one change. */
const DEBOUNCE_MS = 60

/** Refreshes the demo's member table after events, and shows it when it has changed. */
class Board {
  readonly #fleet: DemoFleet
  readonly #report: Reporter
  /** Removed members by uid, because cluster states no longer list them. */
  readonly #departed = new Map<string, Departed>()
  #timer: NodeJS.Timeout | undefined
  /** Only one refresh runs at a time. `#needsRefresh` requests another. */
  #isRefreshing = false
  #needsRefresh = false
  #stopped = false
  /** The rows last shown, as text. */
  #shown = ''

  constructor(fleet: DemoFleet, report: Reporter) {
    this.#fleet = fleet
    this.#report = report
    fleet.onLine((_agent, line) => this.#onLine(line))
  }

  stop(): void {
    this.#stopped = true
    clearTimeout(this.#timer)
  }

  #onLine(line: Stamped<Line>): void {
    if (line.type === 'memberRemoved') {
      this.#departed.set(line.member.uid, { member: line.member, cause: line.cause })
    }
    if (this.#stopped) return
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      void this.#refresh()
    }, DEBOUNCE_MS)
  }

  async #refresh(): Promise<void> {
    if (this.#isRefreshing) {
      this.#needsRefresh = true
      return
    }
    this.#isRefreshing = true
    await this.show()
    this.#isRefreshing = false
    if (!this.#needsRefresh || this.#stopped) return
    this.#needsRefresh = false
    void this.#refresh()
  }

  /** Queries the agents now, and shows the table if it has changed. */
  async show(): Promise<void> {
    // Agents that are exiting or have not joined do not answer.
    const answers = await Promise.allSettled(this.#fleet.responsive.map((agent) => agent.state()))
    if (this.#stopped) return
    const states = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []))
    const rows = memberRows(states, [...this.#departed.values()])
    const text = JSON.stringify(rows)
    if (rows.length === 0 || text === this.#shown) return
    this.#shown = text
    this.#report.table(rows)
  }
}

// Runs the demo's steps in order.

interface Step {
  readonly name: StepName
  readonly title: string
  run(ctx: DemoContext): Promise<void>
}

/** The order matters: each step starts from the cluster that the previous one left. */
const STEPS: readonly Step[] = [
  { name: 'form', title: 'The nodes form a cluster', run: form },
  {
    name: 'kill',
    title: 'A process is killed: it is unreachable at once, and removed after stableAfterMs',
    run: kill,
  },
  { name: 'rejoin', title: 'It restarts with the same nodeId on another port', run: rejoin },
  { name: 'quiet', title: 'A period without faults', run: quiet },
  { name: 'pause', title: 'A process is paused, and is unreachable for less than stableAfterMs', run: pause },
  { name: 'stall', title: 'The event loop of a process is blocked', run: stall },
  { name: 'leave', title: 'A node leaves gracefully', run: leave },
  { name: 'duplicate', title: 'A second node tries to join with a nodeId that is in use', run: duplicate },
  { name: 'stray', title: 'A stray client sends invalid data', run: stray },
]

/** Stops at the first failure, because the cluster state is unknown after it. */
async function runScript(ctx: DemoContext): Promise<void> {
  for (const step of STEPS) {
    ctx.summary.failedStep = step.name
    ctx.report.begin(step.name, step.title)
    await step.run(ctx)
  }
  delete ctx.summary.failedStep
  ctx.summary.ok = true
}
