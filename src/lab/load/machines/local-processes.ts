/** Runs the node processes of a load test on this machine, with their clock, warnings and data directories. */
import { rmSync } from 'node:fs'
import { type CommandWrapper, HostProcesses } from '../../live/host-process.js'
import { RepeatedWarnings } from '../../live/repeated-warnings.js'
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
  readonly #folders = new Set<string>()
  readonly #warnings = new RepeatedWarnings(console.error)
  #clock: ClockFile | undefined
  readonly #processes = new HostProcesses<HostCommand, HostAnswer>(PROGRAM, {
    onWarning: (warning) => this.#warnings.add(warning),
    onEnd: () => {
      this.#clock?.close()
      this.#clock = undefined
    },
  })

  setClock(rate: ClockRate, factorMax: number): void {
    this.#clock ??= new ClockFile(factorMax)
    this.#clock.set(rate)
  }

  start(name: string, wrap: CommandWrapper = (argv) => argv): NodeProcess {
    const dilated: CommandWrapper = (argv) => this.#clock?.command(argv) ?? argv
    const child = this.#processes.start(name, (argv) => wrap(dilated(argv.toSpliced(1, 0, HEAP_FLAG))))
    return {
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
  }

  async close(): Promise<void> {
    await this.#processes.close()
    this.#warnings.summarise()
    for (const folder of this.#folders) rmSync(folder, { recursive: true, force: true })
  }
}
