/** Runs the built command as a child process, and collects its output. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { folderForFile, isFolderOfFile } from '../support/folders.js'
import { WAIT_MS } from '../support/wait.js'

export const CLI = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))

let currentHome: string | undefined

/** Isolates the control sockets and member files of each test file. */
function homeOfFile(): string {
  if (currentHome === undefined || !isFolderOfFile(currentHome)) currentHome = folderForFile()
  return currentHome
}

/** The environment of a child process. `home` overrides the test file's directory. */
export function environment(home = homeOfFile()): NodeJS.ProcessEnv {
  const { XDG_RUNTIME_DIR: _, ...others } = process.env
  return { ...others, TMPDIR: home, XDG_STATE_HOME: join(home, 'state') }
}

export type JsonLine = Readonly<Record<string, unknown>> & { readonly type?: string; readonly at?: number }

export type Wrap = (command: readonly string[]) => readonly [string, readonly string[]]

export interface Surroundings {
  /** Wraps the command, for example to run it in a network namespace. */
  readonly wrap?: Wrap
  readonly env?: NodeJS.ProcessEnv
}

const asItIs: Wrap = ([command, ...rest]) => [command as string, rest]

export class SkeinProcess {
  readonly lines: string[] = []
  readonly stderr: string[] = []
  readonly ended: Promise<number | NodeJS.Signals>
  readonly #child: ChildProcess

  constructor(args: readonly string[], { wrap = asItIs, env = environment() }: Surroundings = {}) {
    if (!existsSync(CLI)) throw new Error(`${CLI} is missing: run "node scripts/build.mjs" first`)
    const [command, rest] = wrap([process.execPath, CLI, ...args])
    this.#child = spawn(command, rest, { stdio: ['ignore', 'pipe', 'pipe'], env })
    createInterface({ input: this.#child.stdout! }).on('line', (line) => this.lines.push(line))
    createInterface({ input: this.#child.stderr! }).on('line', (line) => this.stderr.push(line))
    this.ended = once(this.#child, 'close').then(
      ([code, signal]) => (code ?? signal) as number | NodeJS.Signals,
    )
  }

  get pid(): number {
    return this.#child.pid!
  }

  get json(): JsonLine[] {
    return this.lines.map((line) => JSON.parse(line) as JsonLine)
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  /** Waits for a line and returns it. */
  async line(what: RegExp, timeoutMs = WAIT_MS): Promise<string> {
    const untilMs = performance.now() + timeoutMs
    for (;;) {
      const found = this.lines.find((line) => what.test(line))
      if (found !== undefined) return found
      if (performance.now() > untilMs)
        throw new Error(`no line like ${what} in:\n${[...this.lines, ...this.stderr].join('\n')}`)
      await sleep(10)
    }
  }

  /** The first JSON line of this type. */
  async event(type: string, timeoutMs?: number): Promise<JsonLine> {
    return JSON.parse(await this.line(new RegExp(`"type":"${type}"`), timeoutMs)) as JsonLine
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.ended
  }
}
