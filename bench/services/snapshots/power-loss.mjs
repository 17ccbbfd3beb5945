// Simulates a power loss after every file system call of a run. Records the store's calls, then replays each
// prefix onto a disk that keeps only synced data. A second variant also keeps unsynced file names, as a
// journaling file system may.
import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, join, relative } from 'node:path'
import { diskSnapshots } from '../../../dist/entries/snapshots.js'
import { isWhole, payloadOf } from './payload.mjs'

const PAYLOAD_BYTES = 100
const OWNERS = 3
const SAVES = 4
/** The store creates both folders, so both can be lost. */
const STORE = join('data', 'snapshots')
const FOLDER = 'folder'
const owner = (n) => ({ nodeId: 'writer', uid: n.toString(16).padStart(16, '0') })

export async function losePower(folder) {
  const written = join(folder, 'written')
  await fs.mkdir(written)
  const log = await record(written)
  const result = { moments: 0, lost: 0, corrupt: 0, faults: 0 }
  for (const keepsNames of [false, true]) {
    let known = ''
    let claim
    for (let end = 0; end <= log.length; end += 1) {
      const { disk, saved, fence } = replay(log.slice(0, end), keepsNames)
      // Most calls do not change the durable state.
      const contents = JSON.stringify(disk)
      if (contents !== known)
        claim = await restore(join(folder, `${end}${keepsNames}`), disk, () => {
          result.faults += 1
        })
      known = contents
      result.moments += 1
      if ((claim.snapshot?.version ?? 0) < saved || claim.fence <= fence) result.lost += 1
      if (claim.snapshot !== undefined && !isWhole(claim.snapshot, PAYLOAD_BYTES)) result.corrupt += 1
    }
  }
  return result
}

async function restore(place, disk, onFault) {
  await fs.mkdir(place)
  for (const [path, bytes] of disk)
    if (bytes === FOLDER) await fs.mkdir(join(place, path))
    else await fs.writeFile(join(place, path), bytes)
  const store = diskSnapshots(join(place, STORE), { onFault })
  const claim = await store.claim('job', owner(OWNERS + 1))
  await store.close()
  await fs.rm(place, { recursive: true })
  return claim
}

/**
 * Records the file system calls of several successive owners, and the claims and saves acknowledged to them.
 */
async function record(folder) {
  const log = []
  const original = { ...fs }
  const note = (entry) => log.push(entry)
  const place = (path) => relative(folder, path)
  let handles = 0
  Object.assign(fs, {
    open: async (path, flags) => {
      const handle = await original.open(path, flags)
      const isFolder = (await handle.stat()).isDirectory()
      handles += 1
      const file = handles
      if (flags === 'w') note({ type: 'create', path: place(path), file })
      const write = handle.write.bind(handle)
      handle.write = async (bytes, at, length) => {
        const done = await write(bytes, at, length)
        note({ type: 'write', file, bytes: Buffer.from(bytes.subarray(at, at + done.bytesWritten)) })
        return done
      }
      for (const name of ['sync', 'datasync']) {
        const sync = handle[name].bind(handle)
        handle[name] = async () => {
          await sync()
          note(isFolder ? { type: 'syncFolder', path: place(path) } : { type: 'sync', file })
        }
      }
      return handle
    },
    mkdir: async (path, options) => {
      const first = await original.mkdir(path, options)
      const made = []
      for (let at = path; first !== undefined && at.length >= first.length; at = dirname(at)) made.unshift(at)
      for (const at of made) note({ type: 'makeFolder', path: place(at) })
      return first
    },
    rename: async (from, to) => {
      await original.rename(from, to)
      note({ type: 'rename', from: place(from), to: place(to) })
    },
    unlink: async (path) => {
      await original.unlink(path)
      note({ type: 'unlink', path: place(path) })
    },
  })
  syncBuiltinESMExports()
  try {
    const store = diskSnapshots(join(folder, STORE))
    for (let n = 1; n <= OWNERS; n += 1) {
      const claim = await store.claim('job', owner(n))
      note({ type: 'claimed', fence: claim.fence })
      for (let i = 0; i < SAVES; i += 1) {
        const version = (claim.snapshot?.version ?? 0) + 1 + i
        note({ type: 'saved', version: await claim.save(payloadOf(version, PAYLOAD_BYTES)) })
      }
    }
    await store.close()
  } finally {
    Object.assign(fs, original)
    syncBuiltinESMExports()
  }
  return log
}

function replay(log, keepsNames) {
  const files = new Map()
  const names = new Map()
  const syncedNames = new Map()
  let [saved, fence] = [0, 0]
  for (const entry of log) {
    if (entry.type === 'create') {
      files.set(entry.file, { bytes: Buffer.alloc(0), synced: Buffer.alloc(0) })
      names.set(entry.path, entry.file)
    } else if (entry.type === 'makeFolder') names.set(entry.path, FOLDER)
    else if (entry.type === 'write') {
      const file = files.get(entry.file)
      file.bytes = Buffer.concat([file.bytes, entry.bytes])
    } else if (entry.type === 'sync') {
      const file = files.get(entry.file)
      file.synced = file.bytes
    } else if (entry.type === 'rename') {
      names.set(entry.to, names.get(entry.from))
      names.delete(entry.from)
    } else if (entry.type === 'unlink') names.delete(entry.path)
    else if (entry.type === 'syncFolder') {
      const isIn = (path) => dirname(path) === (entry.path || '.')
      for (const path of syncedNames.keys()) if (isIn(path) && !names.has(path)) syncedNames.delete(path)
      for (const [path, file] of names) if (isIn(path)) syncedNames.set(path, file)
    } else if (entry.type === 'claimed') fence = entry.fence
    else if (entry.type === 'saved') saved = entry.version
  }
  const kept = keepsNames ? names : syncedNames
  const isKept = (path) => path === '.' || (kept.has(path) && isKept(dirname(path)))
  // Sorting puts each folder before its contents.
  const disk = [...kept].filter(([path]) => isKept(path)).sort(([a], [b]) => (a < b ? -1 : 1))
  return { disk: disk.map(([path, file]) => [path, files.get(file)?.synced ?? file]), saved, fence }
}
