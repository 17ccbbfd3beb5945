/**
 * Locks a folder for one process. Node has no file lock that ends with the process, so this holds an empty
 * LevelDB open. The real database cannot serve as the lock, because it must be checked before it is opened.
 */

import { fstatSync } from 'node:fs'
import { readdir, readFile, realpath, stat, unlink, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClassicLevel } from 'classic-level'
import { SkeinError } from '../../base/errors.js'
import { warnProcess } from '../../base/options/log-boundary.js'
import { importPackage } from '../../base/package-files.js'
import { processWide } from '../../base/platform/process-wide.js'
import { syncFolder } from './durable-file.js'
import { reasonOf, storageError } from './faults.js'
import { STORAGE_LIMITS } from './limits.js'

export interface FolderLock {
  release(): Promise<void>
}

/** How a successor waits for a folder that another process still holds. */
export interface LockWait {
  readonly limitMs: number
  /** Ends the wait like its limit. */
  readonly signal?: AbortSignal | undefined
  /** Called once, when the wait begins. Default: a process warning. */
  readonly announce?: ((text: string) => void) | undefined
}

export function warnOfLockWait(text: string): void {
  warnProcess(text, 'SKEIN_FOLDER_IN_USE')
}

/** Loads LevelDB lazily, so that nodes without a `dataDir` do not pay for it. */
export async function loadLevel(): Promise<typeof import('classic-level')> {
  return (await importPackage('classic-level')) as typeof import('classic-level')
}

/**
 * The real paths that this thread has locked or waits for, in any copy of the package. Safety: never ask LevelDB to
 * lock one again. It would open and close the lock file, and POSIX releases a lock when the process closes any
 * descriptor of that file.
 */
const lockedPaths = processWide('lockedFolders', new Set<string>())
const inUseErrors = new WeakSet<SkeinError>()

/** Rejects with `ERR_SKEIN_STORAGE`. If the folder is in use, the error names the holder. */
export async function lockFolder(folder: string, wait?: LockWait): Promise<FolderLock> {
  const real = await realpath(folder).catch((error: unknown) => {
    throw storageError(`${folder} cannot be used; nothing was started`, error)
  })
  if (lockedPaths.has(real)) throw await inUseError(folder, new Error('this process already has it open'))
  lockedPaths.add(real)
  try {
    const lock = await takeLock(folder, wait)
    let released: Promise<void> | undefined
    // Release only once, because another node may have locked the folder since.
    return { release: () => (released ??= lock.release().then(() => void lockedPaths.delete(real))) }
  } catch (error) {
    lockedPaths.delete(real)
    throw error
  }
}

async function inUseError(folder: string, cause: unknown): Promise<SkeinError> {
  const holder = await holderOf(folder)
  const error = new SkeinError(
    'ERR_SKEIN_STORAGE',
    `${folder} is in use by ${holder}. One process at a time can have it: end that one, or give this node a folder of its own`,
    { cause, retryable: true },
  )
  inUseErrors.add(error)
  return error
}

function holderOf(folder: string): Promise<string> {
  return readFile(holderFileIn(folder), 'utf8').catch(() => 'an unknown process')
}

function thisProcess(): string {
  return `process ${process.pid} on ${hostname()},`
}

function holderFileIn(folder: string): string {
  return join(folder, 'lock', 'held-by')
}

/** Refuses at once what Node's permission model would deny at the first save. Other faults show in later steps. */
async function checkPermissions(folder: string): Promise<void> {
  if (process.permission === undefined) return
  try {
    await syncFolder(folder)
    await loadLevel()
  } catch (cause) {
    const remedy = permissionRemedy(cause as PermissionError)
    if (remedy === undefined) return
    const message = `${folder} cannot be used under node --permission (${reasonOf(cause)}); nothing was started. ${remedy}`
    throw new SkeinError('ERR_SKEIN_STORAGE', message, { cause })
  }
}

type PermissionError = NodeJS.ErrnoException & { readonly resource?: string }

function permissionRemedy({ code, resource }: PermissionError): string | undefined {
  if (code === 'ERR_DLOPEN_DISABLED') return 'LevelDB is an addon: pass --allow-addons'
  if (code !== 'ERR_ACCESS_DENIED') return undefined
  if (resource) return `Pass --allow-fs-read=${resource}`
  return 'Durable writes need fsync: run without --permission, or keep no data on disk'
}

async function takeLock(folder: string, wait: LockWait | undefined): Promise<FolderLock> {
  await checkPermissions(folder)
  const { ClassicLevel } = await loadLevel()
  const holderFile = holderFileIn(folder)
  await refuseOwnLock(folder)
  const level = new ClassicLevel(join(folder, 'lock'))
  const endMs = performance.now() + (wait?.limitMs ?? 0)
  for (let attempt = 0; ; attempt += 1) {
    const error = await open(ClassicLevel, level).catch((error: unknown) => error)
    if (error === undefined) break
    if (codeOf(error) !== 'LEVEL_LOCKED')
      throw storageError(`${folder} cannot be used; nothing was started`, error)
    const isOwn = reasonOf(error).includes('already held by process')
    if (wait === undefined || isOwn || performance.now() >= endMs) throw await inUseError(folder, error)
    if (attempt === 0) {
      const { announce = warnOfLockWait, limitMs } = wait
      announce(
        `${folder} is in use by ${await holderOf(folder)}. Waiting up to ${limitMs} ms for its release`,
      )
    }
    await sleep(STORAGE_LIMITS.lockRetryMs)
    if (wait.signal?.aborted) throw await inUseError(folder, error)
    await refuseOwnLock(folder)
  }
  try {
    await writeFile(holderFile, `${thisProcess()} since ${new Date().toISOString()}`)
  } catch (error) {
    await level.close()
    throw storageError(`${folder} cannot be written to; nothing was started`, error)
  }
  const release = async () => {
    await unlink(holderFile).catch(() => {})
    // If closing fails, the kernel releases the lock when the process exits.
    await level.close().catch(() => {})
  }
  return { release }
}

/**
 * Rejects if another thread of this process has the lock. That takes two signs: containers reuse the process id in
 * the file, and a child inherits the descriptor without the lock. Without `/dev/fd`, LevelDB's own check remains.
 */
async function refuseOwnLock(folder: string): Promise<void> {
  if (!(await holderOf(folder)).startsWith(thisProcess())) return
  const lock = await stat(join(folder, 'lock', 'LOCK'), { bigint: true }).catch(() => undefined)
  if (lock === undefined) return
  const isLock = (descriptor: string) => {
    try {
      const { dev, ino } = fstatSync(Number(descriptor), { bigint: true })
      return dev === lock.dev && ino === lock.ino
    } catch {
      // The descriptor was closed meanwhile.
      return false
    }
  }
  if ((await readdir('/dev/fd').catch(() => [])).some(isLock))
    throw await inUseError(folder, new Error('this process already has it open'))
}

/** True if `lockFolder` failed because the folder is already locked. */
export function isInUse(error: SkeinError): boolean {
  return inUseErrors.has(error)
}

async function open(Level: typeof ClassicLevel, level: ClassicLevel): Promise<void> {
  const path = level.location
  try {
    await level.open()
  } catch (error) {
    // The lock database holds no data.
    if (codeOf(error) === 'LEVEL_CORRUPTION') await Level.destroy(path)
    else if (codeOf(error) === 'LEVEL_IO_ERROR') await removeDiagnostics(dirname(path))
    else throw error
    await level.open()
  }
}

/** Locking needs a few blocks. On a full disk, LevelDB's diagnostic logs provide them. */
async function removeDiagnostics(folder: string): Promise<void> {
  for (const database of ['lock', 'store', join('snapshots', 'lock')])
    for (const name of ['LOG', 'LOG.old']) await unlink(join(folder, database, name)).catch(() => {})
}

function codeOf(error: unknown): unknown {
  return (error as { readonly cause?: { readonly code?: unknown } }).cause?.code
}
