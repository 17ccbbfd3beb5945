/** The names of a unit's files. They encode the order, so that it survives damage to the content. */
import { createHash } from 'node:crypto'
import type { Uid } from '../../../base/address.js'
import { evictOldest } from '../cache-limit.js'

const folders = new Map<string, string>()

/** A readable, portable prefix, and a hash that makes the name unique. */
export function folderOf(unit: string): string {
  const known = folders.get(unit)
  if (known !== undefined) return known
  const readable = unit.replaceAll(/[^A-Za-z0-9_-]/g, '_').slice(0, 60)
  const folder = `${readable}.${createHash('sha256').update(unit).digest('hex').slice(0, 24)}`
  evictOldest(folders.set(unit, folder))
  return folder
}

export interface ClaimName {
  readonly fence: number
  readonly uid: Uid
}

export interface SnapshotName extends ClaimName {
  readonly version: number
}

export const DAMAGED = '.damaged'

const CLAIM = /^(\d{1,16})\.([0-9a-f]{16})\.claim(?:\.damaged)?$/
const SNAPSHOT = /^(\d{1,16})\.([0-9a-f]{16})\.(\d{1,16})\.snapshot$/

export function claimFile({ fence, uid }: ClaimName): string {
  return `${fence}.${uid}.claim`
}

export function snapshotFile({ fence, uid, version }: SnapshotName): string {
  return `${fence}.${uid}.${version}.snapshot`
}

/** Also accepts a damaged claim, whose name still fences earlier owners. */
export function parseClaimFile(name: string): ClaimName | undefined {
  const [, fence, uid] = CLAIM.exec(name) ?? []
  return uid === undefined ? undefined : { fence: Number(fence), uid }
}

export function parseSnapshotFile(name: string): SnapshotName | undefined {
  const [, fence, uid, version] = SNAPSHOT.exec(name) ?? []
  return version === undefined ? undefined : { fence: Number(fence), uid: uid!, version: Number(version) }
}
