/** Starts and stops external programs for tests. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { vi } from 'vitest'

export function areInstalled(...programs: readonly string[]): boolean {
  return programs.every((program) => spawnSync('sh', ['-c', `command -v ${program}`]).status === 0)
}

/** How much of the programs' stderr is kept for error messages. */
const PRINTED_CHARACTERS_MAX = 4000

/** A group of processes that share a temporary working directory. */
export class Programs {
  readonly folder = mkdtempSync(join(tmpdir(), 'skein-programs-'))
  readonly #ends: (() => Promise<unknown>)[] = []
  #printed = ''

  /** Writes a file in the working directory, and returns its path. */
  write(name: string, content: string): string {
    const path = join(this.folder, name)
    writeFileSync(path, content)
    return path
  }

  start(program: string, flags: readonly string[]): ChildProcess {
    const child = spawn(program, flags, { cwd: this.folder, stdio: ['ignore', 'ignore', 'pipe'] })
    child.stderr.on('data', (chunk) => {
      this.#printed = `${this.#printed}${chunk}`.slice(-PRINTED_CHARACTERS_MAX)
    })
    const ended = once(child, 'exit')
    this.#ends.push(() => {
      child.kill('SIGKILL')
      return ended
    })
    return child
  }

  /** Polls until `check` succeeds. On timeout, the error includes the programs' latest stderr. */
  async until<T>(check: () => Promise<T>, timeoutMs = 50_000): Promise<T> {
    try {
      return await vi.waitFor(check, { timeout: timeoutMs, interval: 200 })
    } catch (cause) {
      throw new Error(`${cause}\n${this.#printed}`, { cause })
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.#ends.map((end) => end()))
    rmSync(this.folder, { recursive: true })
  }
}
