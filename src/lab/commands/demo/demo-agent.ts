/** Wraps one `skein agent` child process: its output, IPC channel and exit. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { systemClock } from '../../../base/time/clock.js'
import { withTimeout } from '../../../base/time/with-timeout.js'
import type { ParentCommand, ParentReply } from '../../../cli/agent-control.js'
import type { Line } from '../../../cli/agent-lines.js'
import type { ShellEvent } from '../../../cluster/events/events.js'
import type { ClusterState } from '../../../membership/model/model.js'
import { TLS_VARIABLES } from '../../../node/settings/tls.js'

/** A line as the agent printed it; `at` is its own wall clock in milliseconds. */
export type Stamped<T> = T & { readonly at: number }

/** The first line of an agent. */
export type Started = Extract<Line, { type: 'started' }>

export interface DemoAgentOptions {
  readonly name: string
  readonly nodeId: string
  readonly port: number
  /** Arguments of `skein agent` besides --listen, --node-id, --json and --no-memory. */
  readonly args: readonly string[]
  /** Called for every line. */
  readonly onLine: (agent: DemoAgent, line: Stamped<Line>) => void
}

/** The compiled entry point of the command line. */
const CLI = fileURLToPath(new URL('../../../cli/main.js', import.meta.url))
const REPLY_TIMEOUT_MS = 5000
/** Lines of stderr retained for failure reports. */
const STDERR_LINES_MAX = 50

export class DemoAgent {
  readonly name: string
  readonly nodeId: string
  readonly port: number
  /** All JSON lines of stdout, in order. The steps assert on it. */
  readonly lines: Stamped<Line>[] = []
  readonly stderr: string[] = []
  /** Resolves with the code or the signal once its pipes are read to their end. */
  readonly exited: Promise<number | NodeJS.Signals>
  started: Stamped<Started> | undefined
  exit: number | NodeJS.Signals | undefined
  /** True while the demo has paused or blocked the process. */
  isSuspended = false
  readonly #child: ChildProcess
  readonly #replies = new Map<number, (reply: ParentReply) => void>()
  #requests = 0

  constructor(options: DemoAgentOptions) {
    const { name, nodeId, port, args, onLine } = options
    this.name = name
    this.nodeId = nodeId
    this.port = port
    const listen = ['--listen', `127.0.0.1:${port}`, '--node-id', nodeId, '--json', '--no-memory']
    // Do not inherit TLS settings that are meant for real agents.
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !name.startsWith(TLS_VARIABLES)),
    )
    this.#child = fork(CLI, ['agent', ...args, ...listen], { env, stdio: ['ignore', 'pipe', 'pipe', 'ipc'] })
    createInterface({ input: this.#child.stdout! }).on('line', (text) => this.#onLine(text, onLine))
    createInterface({ input: this.#child.stderr! }).on('line', (text) => {
      if (this.stderr.length < STDERR_LINES_MAX) this.stderr.push(text)
    })
    this.#child.on('message', (reply: ParentReply) => this.#replies.get(reply.id)?.(reply))
    this.exited = once(this.#child, 'close').then(([code, signal]) => {
      this.exit = (code ?? signal) as number | NodeJS.Signals
      return this.exit
    })
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error(`${this.name} could not be started`)
    return this.#child.pid
  }

  get alive(): boolean {
    return this.exit === undefined
  }

  get uid(): string {
    if (this.started === undefined) throw new Error(`${this.name} has not started yet`)
    return this.started.uid
  }

  /** Events of one type, in order. */
  events<T extends ShellEvent['type']>(type: T): Stamped<Extract<Line, { type: T }>>[] {
    return this.lines.filter((line) => line.type === type) as unknown as Stamped<Extract<Line, { type: T }>>[]
  }

  /** Sends a command over IPC. Rejects on a refusal, a failed send or a timeout. */
  async request(command: ParentCommand): Promise<Extract<ParentReply, { ok: true }>> {
    const id = ++this.#requests
    const replied = new Promise<ParentReply>((resolve, reject) => {
      this.#replies.set(id, resolve)
      this.#child.send({ ...command, id }, (error) => {
        if (error !== null) reject(error)
      })
    })
    const late = () => new Error(`${this.name} did not answer '${command.cmd}' within ${REPLY_TIMEOUT_MS} ms`)
    const reply = await withTimeout(replied, systemClock, REPLY_TIMEOUT_MS, late).finally(() =>
      this.#replies.delete(id),
    )
    if (!reply.ok)
      throw new Error(`${this.name} answered '${command.cmd}' with ${reply.code}: ${reply.message}`)
    return reply
  }

  async state(): Promise<ClusterState> {
    const { state } = await this.request({ cmd: 'state' })
    if (state === undefined) throw new Error(`${this.name} sent no state`)
    return state
  }

  async counters(): Promise<Readonly<Record<string, number>>> {
    const { counters } = await this.request({ cmd: 'counters' })
    return counters ?? {}
  }

  /** Signals through the child handle, so a reused pid is never hit. */
  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  #onLine(text: string, onLine: DemoAgentOptions['onLine']): void {
    const line = parseLine(text)
    if (line === undefined) {
      if (this.stderr.length < STDERR_LINES_MAX) this.stderr.push(text)
      return
    }
    if (line.type === 'started') this.started = line
    this.lines.push(line)
    onLine(this, line)
  }
}

/** Returns undefined for other output, such as a Node.js warning. */
function parseLine(text: string): Stamped<Line> | undefined {
  try {
    return JSON.parse(text) as Stamped<Line>
  } catch {
    return undefined
  }
}
