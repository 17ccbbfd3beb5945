/**
 * Resumes stopped child processes if this process dies, so that they notice the lost parent and exit. SIGCONT
 * has no effect on a running process.
 */
import { type ChildProcess, spawn } from 'node:child_process'

/** Collects pids until stdin closes. Ignores terminal signals, which are meant for the parent. */
const SCRIPT = `trap '' INT TERM HUP; while read -r pid; do pids="$pids $pid"; done; kill -CONT $pids`

export class ResumeWatchdog {
  /** Not needed on Windows, which cannot stop processes. */
  readonly #shell: ChildProcess | undefined =
    process.platform === 'win32'
      ? undefined
      : spawn('/bin/sh', ['-c', SCRIPT], { stdio: ['pipe', 'ignore', 'ignore'] })

  guard(pid: number): void {
    this.#shell?.stdin?.write(`${pid}\n`)
  }

  /** Ends the watchdog. Call it once no child is stopped. */
  dismiss(): void {
    this.#shell?.kill('SIGKILL')
  }
}
