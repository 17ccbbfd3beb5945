/**
 * Limits the total CPU time of some processes through a child cgroup. Requires Linux with cgroup v1 and
 * permission to create a group.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const CONTROLLER = '/sys/fs/cgroup/cpu'
const PERIOD_US = 100_000
/** The kernel's minimum. */
const QUOTA_MIN_US = 1000
/** A watchdog script that removes the cgroup after this process exits, even by SIGKILL. */
const WATCHDOG = `trap '' INT TERM HUP; read -r _; n=0
until rmdir "$1" || [ $n -ge 300 ]; do n=$((n + 1)); sleep 0.1; done`

/** Returns why CPU quotas are unavailable, or undefined if they are available. */
export function noCpuQuota(): string | undefined {
  if (process.platform !== 'linux') return 'a CPU quota requires Linux'
  try {
    const probe = join(ownGroup(), `skein-probe-${process.pid}`)
    mkdirSync(probe)
    try {
      readFileSync(join(probe, 'cpu.cfs_quota_us'))
    } finally {
      rmdirSync(probe)
    }
    return undefined
  } catch (error) {
    return `cannot create a v1 cgroup in ${CONTROLLER}: ${(error as Error).message}`
  }
}

export class CpuQuota {
  readonly #pids: readonly number[]
  readonly #group = join(ownGroup(), `skein-${process.pid}`)
  readonly #watchdog: ChildProcess

  /** `cores` is the total quota, with a minimum of 0.01. */
  constructor(pids: readonly number[], cores: number) {
    this.#pids = pids
    mkdirSync(this.#group)
    this.#watchdog = spawn('/bin/sh', ['-c', WATCHDOG, 'sh', this.#group], {
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    writeFileSync(join(this.#group, 'cpu.cfs_period_us'), `${PERIOD_US}`)
    const quotaUs = Math.max(QUOTA_MIN_US, Math.round(cores * PERIOD_US))
    writeFileSync(join(this.#group, 'cpu.cfs_quota_us'), `${quotaUs}`)
    this.#move(this.#group)
  }

  /** Removes the quota. */
  close(): void {
    this.#move(ownGroup())
    rmdirSync(this.#group)
    this.#watchdog.kill('SIGKILL')
  }

  #move(group: string): void {
    for (const pid of this.#pids) {
      try {
        writeFileSync(join(group, 'cgroup.procs'), `${pid}`)
      } catch (error) {
        // ESRCH means that the process has already exited.
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
      }
    }
  }
}

/** Returns the path of this process's CPU cgroup. */
function ownGroup(): string {
  const path = /^\d+:(?:[^:]*,)?cpu(?:,[^:]*)?:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1]
  if (path === undefined) throw new Error('/proc/self/cgroup lists no cpu controller')
  return join(CONTROLLER, path)
}
