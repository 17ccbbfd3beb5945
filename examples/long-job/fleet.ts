/** Starts and signals the agent processes, and parses their output. */
import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'

export type AgentLine =
  /** The agent has joined, and can serve as a seed. */
  | { readonly type: 'up'; readonly address: string }
  /** The agent has started or restored its part. */
  | { readonly type: 'from'; readonly step: number }
  | { readonly type: 'step'; readonly step: number }
  | { readonly type: 'done'; readonly digest: string }

export interface AgentOptions {
  readonly nodeId: string
  readonly part: number
  readonly seed: number
  readonly steps: number
  readonly dataDir: string
  readonly seeds: readonly string[]
}

const AGENT = fileURLToPath(new URL('./agent.js', import.meta.url))

export class Agent {
  readonly #process: ChildProcess
  readonly #exit: Promise<void>
  #stderr = ''

  constructor(options: AgentOptions, onLine: (line: AgentLine) => void, onFault: (error: Error) => void) {
    const child = spawn(process.execPath, [AGENT, JSON.stringify(options)], {
      // An agent exits when its stdin closes, so it cannot outlive this process.
      stdio: ['pipe', 'pipe', 'pipe'],
    })
    this.#process = child
    createInterface({ input: child.stdout }).on('line', (line) => onLine(JSON.parse(line) as AgentLine))
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text
    })
    this.#exit = new Promise((resolve) => {
      child.once('close', (code, signal) => {
        resolve()
        if (signal === null && code !== 0)
          onFault(new Error(`${options.nodeId} ended with code ${code}: ${this.#stderr}`))
      })
    })
  }

  pause(): void {
    this.#process.kill('SIGSTOP')
  }

  resume(): void {
    this.#process.kill('SIGCONT')
  }

  async kill(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#exit
  }
}
