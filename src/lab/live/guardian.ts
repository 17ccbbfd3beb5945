/**
 * Lets stopped processes go on when the one that stopped them has died, however it died. They then notice that nobody holds them any more,
 * and end. A signal to go on does nothing to a process that runs.
 */
import { type ChildProcess, spawn } from 'node:child_process'

/** Reads pids until nobody can write any more. Signals from a terminal are meant for whoever holds it. */
const SCRIPT = `trap '' INT TERM HUP; while read -r pid; do pids="$pids $pid"; done; kill -CONT $pids`

export class Guardian {
  /** Windows stops no process, and has no such shell. */
  readonly #shell: ChildProcess | undefined =
    process.platform === 'win32'
      ? undefined
      : spawn('/bin/sh', ['-c', SCRIPT], { stdio: ['pipe', 'ignore', 'ignore'] })

  guard(pid: number): void {
    this.#shell?.stdin?.write(`${pid}\n`)
  }

  /** No longer needed: nobody is stopped. */
  dismiss(): void {
    this.#shell?.kill('SIGKILL')
  }
}
