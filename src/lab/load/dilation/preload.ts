/** Starts processes with slowed clocks, by preloading the library of `native/dilate`. */
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { closeSync, existsSync, openSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SkeinError } from '../../../base/errors.js'
import { addonFolder } from '../../../transport/native/load.js'
import { type ClockRate, ClusterTime } from './cluster-time.js'

const LIBRARY = 'skein-dilate.so'
const TRIAL_TIMEOUT_MS = 20_000

/** The layout of `ClockFile` in native/dilate/dilate.cc. */
const FILE = { headerBytes: 16, rateBytes: 24, rates: 256 }

/** The file from which the dilated processes of this machine read their clock rate. */
export class ClockFile {
  private readonly path = join(tmpdir(), `skein-clock-${randomUUID()}`)
  private readonly descriptor = openSync(this.path, 'wx')
  private current = 0

  /** `factorMax` applies to TCP timeouts, which cannot follow a changing rate. */
  constructor(factorMax: number) {
    const content = new Float64Array((FILE.headerBytes + FILE.rates * FILE.rateBytes) / 8)
    writeSync(this.descriptor, content.with(1, factorMax))
  }

  /** Must be called before a process starts. */
  set({ sinceMs, behindMs, factor }: ClockRate): void {
    this.current = (this.current + 1) % FILE.rates
    const position = FILE.headerBytes + this.current * FILE.rateBytes
    writeSync(this.descriptor, Float64Array.of(sinceMs, behindMs, factor), 0, FILE.rateBytes, position)
    writeSync(this.descriptor, Uint8Array.of(this.current), 0, 1, 0)
  }

  /** Prefixes a command, so that it and its child processes run in cluster time. */
  command(argv: readonly string[]): readonly string[] {
    const extended = (name: string, value: string) =>
      `${name}=${[process.env[name], value].filter(Boolean).join(':')}`
    return [
      '/usr/bin/env',
      `SKEIN_DILATION=${this.path}`,
      // LD_PRELOAD cannot hold a path with spaces.
      extended('LD_LIBRARY_PATH', addonFolder()),
      extended('LD_PRELOAD', LIBRARY),
      ...argv,
    ]
  }

  close(): void {
    closeSync(this.descriptor)
    rmSync(this.path, { force: true })
  }
}

/** Returns why this machine cannot slow clocks, or undefined if a trial process has shown that it can. */
export function noDilation(): string | undefined {
  if (process.platform !== 'linux') return 'it requires Linux'
  let file: ClockFile | undefined
  try {
    const library = join(addonFolder(), LIBRARY)
    if (!existsSync(library)) return `${library} is missing, and \`npm run build:native\` builds it`
    const time = new ClusterTime({ min: 100, max: 100 })
    file = new ClockFile(1)
    file.set(time.rate)
    const [command, ...args] = file.command([process.execPath, '--print', 'String(process.hrtime.bigint())'])
    const printed = execFileSync(command!, args, { stdio: 'pipe', timeout: TRIAL_TIMEOUT_MS })
    const isSlowed = Number(/(\d+)\s*$/.exec(`${printed}`)?.[1]) / 1e6 <= time.nowMs()
    return isSlowed
      ? undefined
      : `${process.execPath} does not preload ${library}, as happens if it is linked statically or has capabilities`
  } catch (error) {
    return (error as Error).message.trim()
  } finally {
    file?.close()
  }
}

export function dilationRefused(machine: string, why: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_CAPACITY',
    `cannot use --dilate on ${machine}: ${why}. Nothing was started; omit --dilate, or use another machine`,
  )
}
