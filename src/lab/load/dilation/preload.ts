/** Starts processes with slowed clocks, by preloading the library of `native/dilate`. */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { SkeinError } from '../../../errors.js'
import { addonFolder } from '../../../transport/native/load.js'
import { ClusterTime, type Dilation } from './cluster-time.js'

const LIBRARY = 'skein-dilate.so'
const TRIAL_TIMEOUT_MS = 20_000

/** Prefixes a command, so that it and its child processes run in cluster time. */
export function dilated({ factor, originSeconds }: Dilation, argv: readonly string[]): readonly string[] {
  if (factor === 1) return argv
  const extended = (name: string, value: string) =>
    `${name}=${[process.env[name], value].filter(Boolean).join(':')}`
  return [
    '/usr/bin/env',
    `SKEIN_DILATION=${factor},${originSeconds}`,
    // LD_PRELOAD cannot hold a path with spaces.
    extended('LD_LIBRARY_PATH', addonFolder()),
    extended('LD_PRELOAD', LIBRARY),
    ...argv,
  ]
}

/** Returns why this machine cannot slow clocks, or undefined if a trial process has shown that it can. */
export function noDilation(): string | undefined {
  if (process.platform !== 'linux') return 'it requires Linux'
  try {
    const library = join(addonFolder(), LIBRARY)
    if (!existsSync(library)) return `${library} is missing, and \`npm run build:native\` builds it`
    const time = new ClusterTime(4)
    const [command, ...args] = dilated(time, [process.execPath, '--print', 'String(process.hrtime.bigint())'])
    const printed = execFileSync(command!, args, { stdio: 'pipe', timeout: TRIAL_TIMEOUT_MS })
    const isSlowed = Number(/(\d+)\s*$/.exec(`${printed}`)?.[1]) / 1e6 <= time.nowMs()
    return isSlowed
      ? undefined
      : `${process.execPath} does not preload ${library}, as happens if it is linked statically or has capabilities`
  } catch (error) {
    return (error as Error).message.trim()
  }
}

export function dilationRefused(machine: string, why: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_CAPACITY',
    `cannot use --dilate on ${machine}: ${why}. Nothing was started; omit --dilate, or use another machine`,
  )
}
