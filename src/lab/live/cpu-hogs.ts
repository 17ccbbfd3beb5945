/** Starts CPU-bound processes. Each exits when its time is up or its parent exits. */
import { type ChildProcess, spawn } from 'node:child_process'

const PROGRAM = `
const untilMs = performance.now() + Number(process.argv[1])
const starter = Number(process.argv[2])
while (performance.now() < untilMs && process.ppid === starter);`

export class CpuHogs {
  readonly #processes: readonly ChildProcess[]

  constructor(count: number, forMs: number) {
    const args = ['-e', PROGRAM, `${forMs}`, `${process.pid}`]
    this.#processes = Array.from({ length: count }, () => spawn(process.execPath, args, { stdio: 'ignore' }))
  }

  close(): void {
    for (const hog of this.#processes) hog.kill('SIGKILL')
  }
}
