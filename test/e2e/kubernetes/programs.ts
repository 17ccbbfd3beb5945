/** Real programs that a test runs beside itself, where they are installed. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { vi } from 'vitest'

export function areInstalled(...programs: readonly string[]): boolean {
  return programs.every((program) => spawnSync('sh', ['-c', `command -v ${program}`]).status === 0)
}

/** Of what the programs have printed. */
const PRINTED_CHARACTERS_MAX = 4000

/** Programs with a folder in common. */
export class Programs {
  readonly folder = mkdtempSync(join(tmpdir(), 'skein-programs-'))
  readonly #ends: (() => Promise<unknown>)[] = []
  #printed = ''

  /** Returns its path. */
  write(name: string, content: string): string {
    const path = join(this.folder, name)
    writeFileSync(path, content)
    return path
  }

  start(program: string, flags: readonly string[]): void {
    const child = spawn(program, flags, { cwd: this.folder, stdio: ['ignore', 'ignore', 'pipe'] })
    child.stderr.on('data', (chunk) => {
      this.#printed = `${this.#printed}${chunk}`.slice(-PRINTED_CHARACTERS_MAX)
    })
    const ended = once(child, 'exit')
    this.#ends.push(() => {
      child.kill('SIGKILL')
      return ended
    })
  }

  /** Waits until `check` throws no more. If it never comes to that, the error has the last words of the programs. */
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
