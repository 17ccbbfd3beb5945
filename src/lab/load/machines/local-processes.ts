/** Owns the node processes on this machine. If this process dies, they exit when they notice it. */
import { rmSync } from 'node:fs'
import { HostProcess } from '../../live/host-process.js'
import { RepeatedWarnings } from '../../live/repeated-warnings.js'
import { ResumeWatchdog } from '../../live/resume-watchdog.js'
import type { ClockRate } from '../dilation/cluster-time.js'
import { ClockFile } from '../dilation/preload.js'
import type { HostAnswer, HostCommand } from '../host-protocol.js'
import type { NodeProcess } from './environment.js'

const PROGRAM = new URL('../host.js', import.meta.url)
/**
 * Hundreds of nodes allocate more in one event loop turn than the default young generation holds, so their
 * temporary objects would be copied and promoted. It grows only on demand, and a flag on the command line wins.
 */
const HEAP_FLAG = '--max-semi-space-size=64'

export class LocalProcesses {
  readonly #running = new Set<NodeProcess>()
  readonly #folders = new Set<string>()
  readonly #watchdog = new ResumeWatchdog()
  readonly #warnings = new RepeatedWarnings(console.error)
  #clock: ClockFile | undefined
  /** Cleans up if the process exits without `close`. Exit handlers must be synchronous. */
  readonly #onExit = () => {
    for (const process of this.#running) process.signal('SIGKILL')
    this.#watchdog.dismiss()
    this.#clock?.close()
  }

  constructor() {
    process.on('exit', this.#onExit)
  }

  setClock(rate: ClockRate, factorMax: number): void {
    this.#clock ??= new ClockFile(factorMax)
    this.#clock.set(rate)
  }

  /** `wrap` can prefix the command, for example to enter a network namespace. */
  start(name: string, wrap = (argv: readonly string[]) => argv): NodeProcess {
    const dilated = (argv: readonly string[]) => this.#clock?.command(argv) ?? argv
    const command = (argv: readonly string[]) => wrap(dilated(argv.toSpliced(1, 0, HEAP_FLAG)))
    const child = new HostProcess<HostCommand, HostAnswer>(name, PROGRAM, command, (warning) =>
      this.#warnings.add(warning),
    )
    const started: NodeProcess = {
      name,
      pid: child.pid,
      ended: child.ended,
      signal: (signal) => child.signal(signal),
      ask: async (command, timeoutMs) => {
        const answer = await child.ask(command, timeoutMs)
        for (const folder of answer.prepared?.folders ?? []) this.#folders.add(folder)
        return answer
      },
    }
    this.#running.add(started)
    this.#watchdog.guard(child.pid)
    void child.ended.then(() => this.#running.delete(started))
    return started
  }

  async close(): Promise<void> {
    const running = [...this.#running]
    for (const process of running) process.signal('SIGKILL')
    await Promise.all(running.map(({ ended }) => ended))
    this.#watchdog.dismiss()
    this.#clock?.close()
    this.#clock = undefined
    this.#warnings.summarise()
    process.off('exit', this.#onExit)
    for (const folder of this.#folders) rmSync(folder, { recursive: true, force: true })
  }
}
