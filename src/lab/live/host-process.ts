/**
 * Controls the child processes with live nodes: starts them, sends commands and signals, and ensures that none
 * outlives this process. A child answers commands through `serveCommands`.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { systemClock } from '../../base/time/clock.js'
import { withTimeout } from '../../base/time/with-timeout.js'
import { LiveFailure } from './live-failure.js'
import type { ProcessWarning } from './repeated-warnings.js'
import type { HostReply } from './serve-commands.js'

/** Can prefix a command, for example to enter a network namespace. */
export type CommandWrapper = (argv: readonly string[]) => readonly string[]

export interface HostHooks {
  /** Receives the warnings of a child that calls `forwardWarnings`. */
  readonly onWarning?: (warning: ProcessWarning) => void
  /** Runs after the children were killed. It may run in an exit handler, so it must be synchronous. */
  readonly onEnd?: () => void
}

/**
 * Collects pids until this process dies and stdin closes. It then resumes the children, so that a stopped one
 * notices the lost parent and exits. It ignores terminal signals, which are meant for this process.
 */
const WATCHDOG = `trap '' INT TERM HUP; while read -r pid; do pids="$pids $pid"; done; kill -CONT $pids`

/** Owns the processes that run one program. */
export class HostProcesses<Command extends { readonly cmd: string }, Answer> {
  readonly #running = new Set<HostProcess<Command, Answer>>()
  /** Not needed on Windows, which cannot stop processes. */
  readonly #watchdog =
    process.platform === 'win32'
      ? undefined
      : spawn('/bin/sh', ['-c', WATCHDOG], { stdio: ['pipe', 'ignore', 'ignore'] })
  /** Also runs if this process exits without `close`. */
  readonly #end = () => {
    this.#killAll()
    this.#watchdog?.kill('SIGKILL')
    this.hooks.onEnd?.()
    process.off('exit', this.#end)
  }

  constructor(
    private readonly program: URL,
    private readonly hooks: HostHooks = {},
  ) {
    process.on('exit', this.#end)
  }

  /** The child inherits this process's Node.js options, such as `--prof`, and prints to standard error. */
  start(name: string, wrap: CommandWrapper): HostProcess<Command, Answer> {
    const argv = wrap([process.execPath, ...process.execArgv, fileURLToPath(this.program)])
    const child = new HostProcess<Command, Answer>(name, argv, this.hooks)
    this.#running.add(child)
    void child.ended.then(() => this.#running.delete(child))
    this.#watchdog?.stdin.write(`${child.pid}\n`)
    return child
  }

  /** Kills all processes, including stopped and blocked ones. Resolves when they are gone. */
  async close(): Promise<void> {
    this.#killAll()
    await Promise.all([...this.#running].map(({ ended }) => ended))
    this.#end()
  }

  #killAll(): void {
    for (const child of this.#running) child.signal('SIGKILL')
  }
}

export class HostProcess<Command extends { readonly cmd: string }, Answer> {
  readonly #child: ChildProcess
  readonly #pendingRequests = new Map<number, (reply: HostReply<Answer> | undefined) => void>()
  #lastRequestId = 0
  /** Resolves when the process is gone. */
  readonly ended: Promise<void>

  constructor(
    readonly name: string,
    [command = '', ...args]: readonly string[],
    { onWarning }: HostHooks,
  ) {
    this.#child = spawn(command, args, { stdio: ['ignore', 2, 'inherit', 'ipc'] })
    this.#child.on('message', (message: HostReply<Answer> | { id?: undefined; warning?: ProcessWarning }) => {
      if (message.id !== undefined) this.#pendingRequests.get(message.id)?.(message)
      else if (message.warning !== undefined) onWarning?.(message.warning)
    })
    this.ended = once(this.#child, 'exit').then(
      () => this.#failPendingRequests(),
      () => this.#failPendingRequests(),
    )
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new LiveFailure(`${this.name} could not be started`)
    return this.#child.pid
  }

  /** Sends a command. Rejects with `LiveFailure` if it fails or times out, or if the process exits. */
  async ask(command: Command, timeoutMs: number): Promise<Answer> {
    const id = ++this.#lastRequestId
    const what = `${this.name}: ${command.cmd}`
    const replied = new Promise<HostReply<Answer> | undefined>((resolve) => {
      this.#pendingRequests.set(id, resolve)
      this.#child.send({ id, command }, (error) => {
        if (error !== null) resolve(undefined)
      })
    })
    const timeoutError = () => new LiveFailure(`${what} took longer than ${timeoutMs} ms`, 'timeout')
    const reply = await withTimeout(replied, systemClock, timeoutMs, timeoutError).finally(() =>
      this.#pendingRequests.delete(id),
    )
    if (reply === undefined) throw new LiveFailure(`${what}: the process exited`)
    // A failure with a kind names its node, and has nothing to do with the command that revealed it.
    if (!reply.ok)
      throw new LiveFailure(
        reply.kind === undefined ? `${what}: ${reply.message}` : reply.message,
        reply.kind,
      )
    return reply.answer
  }

  /** Signals through the child handle, so a reused pid is never hit. */
  signal(signal: NodeJS.Signals): void {
    if (signal === 'SIGSTOP' && process.platform === 'win32')
      throw new LiveFailure(
        `${this.name} cannot be paused: Windows has no SIGSTOP. Choose a scenario without pauses`,
        'scenario',
      )
    this.#child.kill(signal)
  }

  #failPendingRequests(): void {
    for (const settle of this.#pendingRequests.values()) settle(undefined)
  }
}
