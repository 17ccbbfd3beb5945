/** The parent's handle to a child process with live nodes. The child answers commands through `obey`. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { HostReply } from './obey.js'

/** A live process failed, exited or timed out. */
export class LiveFailure extends Error {}

export class HostProcess<Command extends { readonly cmd: string }, Answer> {
  readonly #child: ChildProcess
  readonly #waiting = new Map<number, (reply: HostReply<Answer> | undefined) => void>()
  #requests = 0
  /** Resolves when the process is gone. */
  readonly ended: Promise<void>

  /**
   * The child inherits this process's Node.js options, such as `--prof`, and prints to standard error. `wrap`
   * can prefix the command, for example to enter a network namespace.
   */
  constructor(
    readonly name: string,
    program: URL,
    wrap: (command: readonly string[]) => readonly string[] = (command) => command,
  ) {
    const [command = '', ...args] = wrap([process.execPath, ...process.execArgv, fileURLToPath(program)])
    this.#child = spawn(command, args, { stdio: ['ignore', 2, 'inherit', 'ipc'] })
    this.#child.on('message', (reply: HostReply<Answer>) => this.#waiting.get(reply.id)?.(reply))
    this.ended = once(this.#child, 'exit').then(
      () => this.#giveUp(),
      () => this.#giveUp(),
    )
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new LiveFailure(`${this.name} could not be started`)
    return this.#child.pid
  }

  /** Sends a command. Rejects with `LiveFailure` if it fails or times out, or if the process exits. */
  async ask(command: Command, timeoutMs: number): Promise<Answer> {
    const id = ++this.#requests
    const what = `${this.name}: ${command.cmd}`
    let timer: NodeJS.Timeout | undefined
    const reply = await new Promise<HostReply<Answer> | undefined>((resolve, reject) => {
      timer = setTimeout(() => reject(new LiveFailure(`${what} took longer than ${timeoutMs} ms`)), timeoutMs)
      this.#waiting.set(id, resolve)
      this.#child.send({ id, command }, (error) => {
        if (error !== null) resolve(undefined)
      })
    }).finally(() => {
      clearTimeout(timer)
      this.#waiting.delete(id)
    })
    if (reply === undefined) throw new LiveFailure(`${what}: the process exited`)
    if (!reply.ok) throw new LiveFailure(`${what}: ${reply.message}`)
    return reply.answer
  }

  /** Signals through the child handle, so a reused pid is never hit. */
  signal(signal: NodeJS.Signals): void {
    if (signal === 'SIGSTOP' && process.platform === 'win32')
      throw new LiveFailure(
        `${this.name} cannot be paused: Windows has no SIGSTOP. Choose a scenario without pauses`,
      )
    this.#child.kill(signal)
  }

  #giveUp(): void {
    for (const settle of this.#waiting.values()) settle(undefined)
  }
}
