/** The parent's handle to a child process with live nodes. The child answers commands through `serveCommands`. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { systemClock } from '../../base/time/clock.js'
import { withTimeout } from '../../base/time/with-timeout.js'
import { LiveFailure } from './live-failure.js'
import type { ProcessWarning } from './repeated-warnings.js'
import type { HostReply } from './serve-commands.js'

export class HostProcess<Command extends { readonly cmd: string }, Answer> {
  readonly #child: ChildProcess
  readonly #pendingRequests = new Map<number, (reply: HostReply<Answer> | undefined) => void>()
  #lastRequestId = 0
  /** Resolves when the process is gone. */
  readonly ended: Promise<void>

  /**
   * The child inherits this process's Node.js options, such as `--prof`, and prints to standard error. `wrap`
   * can prefix the command, for example to enter a network namespace. `onWarning` receives the warnings of a
   * child that calls `forwardWarnings`.
   */
  constructor(
    readonly name: string,
    program: URL,
    wrap: (command: readonly string[]) => readonly string[] = (command) => command,
    onWarning?: (warning: ProcessWarning) => void,
  ) {
    const [command = '', ...args] = wrap([process.execPath, ...process.execArgv, fileURLToPath(program)])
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
