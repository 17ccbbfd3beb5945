/** Starts CPU-bound processes. Each exits when its time is up or its parent exits. */
import { spawn } from 'node:child_process'

const PROGRAM = `
const untilMs = performance.now() + Number(process.argv[1])
const starter = Number(process.argv[2])
while (performance.now() < untilMs && process.ppid === starter);`

/** Runs `count` busy processes until `meanwhile` ends, or for `forMs` at most. */
export async function withCpuHogs(
  count: number,
  forMs: number,
  meanwhile: () => Promise<unknown>,
): Promise<void> {
  const args = ['-e', PROGRAM, `${forMs}`, `${process.pid}`]
  const hogs = Array.from({ length: count }, () => spawn(process.execPath, args, { stdio: 'ignore' }))
  const kill = (): void => {
    for (const hog of hogs) hog.kill('SIGKILL')
    process.off('exit', kill)
  }
  // A worker thread can exit long before its process does.
  process.on('exit', kill)
  await meanwhile().finally(kill)
}
