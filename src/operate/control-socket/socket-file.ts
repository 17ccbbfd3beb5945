/**
 * Creates and finds control sockets. A socket gets its final name only once it is private and listening, so
 * one that refuses connections is stale, and any process may remove it. For Windows, see the end of this file.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  type BigIntStats,
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { connect, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { SkeinError } from '../../base/errors.js'

const EXTENSION = '.sock'

const IS_WINDOWS = process.platform === 'win32'

/** The kernel's limit. Longer paths would be truncated silently. */
const PATH_BYTES_MAX = process.platform === 'linux' ? 107 : 103

/** The random part of a socket's name. */
const SUFFIX_BYTES = 4

/** What follows the nodeId part of a socket's name. */
const SUFFIX_LENGTH = 1 + 2 * SUFFIX_BYTES + EXTENSION.length

/** The nodeId part of a socket's name. */
const LABEL_CHARACTERS_MAX = 32

function controlError(message: string, cause?: unknown): SkeinError {
  return new SkeinError('ERR_SKEIN_CONTROL', `${message}. The node is unaffected`, { cause })
}

/**
 * `bigint` uses a separate stat buffer. While the default one describes a socket, `realpathSync` in Node.js
 * 20 and 22 stops following symlinks, which breaks the next import of a package installed by pnpm.
 */
function statOf(path: string): BigIntStats | undefined {
  return lstatSync(path, { bigint: true, throwIfNoEntry: false })
}

/** Avoids `rmSync`, which would stat the socket with the default buffer (see `statOf`). */
function removeSocket(path: string): void {
  try {
    unlinkSync(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}

function isSocket(path: string): boolean {
  return IS_WINDOWS ? pipeNamedIn(path) !== undefined : statOf(path)?.isSocket() === true
}

/** What to connect to, for the socket at `path`. */
export function endpointOf(path: string): string {
  return IS_WINDOWS ? (pipeNamedIn(path) ?? path) : path
}

function isOurs(stat: BigIntStats | undefined): boolean {
  return stat !== undefined && Number(stat.uid) === process.getuid?.()
}

/**
 * Returns this user's socket directories, preferred one first. Clients search all of them, because a service
 * and a login shell can differ in `XDG_RUNTIME_DIR`.
 */
export function controlFolders(): readonly string[] {
  // On Windows, the temporary directory is per user.
  if (IS_WINDOWS) return [join(tmpdir(), 'skein')]
  const folders = [join(tmpdir(), `skein-${process.getuid?.()}`)]
  const runtime = process.env['XDG_RUNTIME_DIR']
  // `su` and `sudo -E` can preserve another user's value.
  if (runtime !== undefined && isOurs(statOf(runtime))) folders.unshift(join(runtime, 'skein'))
  return folders
}

/** Returns why the directory is unsafe, or undefined if it is private to this user or does not exist. */
export function faultOf(folder: string): string | undefined {
  const stat = statOf(folder)
  if (stat === undefined) return undefined
  // A symlink or another user's directory would let that user intercept connections.
  if (!stat.isDirectory()) return `${folder} is not a folder; remove it`
  // On Windows, Node.js reports no real owners or modes.
  if (IS_WINDOWS) return undefined
  if (!isOurs(stat)) return `${folder} belongs to another user (uid ${stat.uid}); remove it`
  if ((stat.mode & 0o077n) !== 0n) return `${folder} is open to other users; chmod 700 it`
  return undefined
}

/** Lists this user's sockets, including stale ones. */
export function socketPaths(): readonly string[] {
  return controlFolders()
    .filter((folder) => existsSync(folder) && faultOf(folder) === undefined)
    .flatMap((folder) =>
      readdirSync(folder)
        .sort()
        .map((name) => join(folder, name)),
    )
    .filter((path) => path.endsWith(EXTENSION) && isSocket(path))
}

/** Returns a unique path, so that cleaning up a stale socket cannot remove its successor. */
export function freshSocketPath(nodeId: string): string {
  const folder = controlFolders()[0] as string
  try {
    mkdirSync(folder, { mode: 0o700, recursive: true })
  } catch (error) {
    throw controlError(`cannot open a control socket: ${(error as Error).message}`, error)
  }
  const fault = faultOf(folder)
  if (fault !== undefined) throw controlError(`cannot open a control socket: ${fault}, or choose a path`)
  return join(folder, `${labelOf(nodeId, folder)}-${randomBytes(SUFFIX_BYTES).toString('hex')}${EXTENSION}`)
}

/** Lists the sockets whose file name matches this nodeId. */
export function socketPathsOf(nodeId: string): readonly string[] {
  return socketPaths().filter(
    (path) => basename(path).slice(0, -SUFFIX_LENGTH) === labelOf(nodeId, dirname(path)),
  )
}

/** Removes the stale sockets of this nodeId. */
export async function sweepFor(nodeId: string): Promise<void> {
  for (const path of socketPathsOf(nodeId)) await removeIfAbandoned(path)
}

/** Returns true if the socket was stale, and no longer exists. */
export async function removeIfAbandoned(path: string): Promise<boolean> {
  const code = await new Promise<string | undefined>((done) => {
    const socket = connect(endpointOf(path))
    socket.once('connect', () => done(undefined))
    socket.once('error', (error: NodeJS.ErrnoException) => done(error.code))
    socket.once('connect', () => socket.destroy())
  })
  // A pipe disappears with its process, but its marker file remains.
  const hasLostPipe = IS_WINDOWS && code === 'ENOENT' && isSocket(path)
  if (code !== 'ECONNREFUSED' && !hasLostPipe) return code === 'ENOENT'
  removeSocket(path)
  return true
}

export interface BoundSocket {
  readonly path: string
  readonly inode: bigint
}

/**
 * Binds in a private directory, then atomically renames the socket to `given`. Replaces only a stale socket.
 */
export async function bindPrivately(server: Server, given: string): Promise<BoundSocket> {
  const path = resolve(given)
  await refuseIfTaken(path)
  let folder: string | undefined
  try {
    folder = mkdtempSync(join(dirname(path), '.skein-'))
    const hidden = join(folder, 's')
    const endpoint = IS_WINDOWS ? freshPipeName() : hidden
    const bytes = Math.max(Buffer.byteLength(path), Buffer.byteLength(hidden))
    if (!IS_WINDOWS && bytes > PATH_BYTES_MAX)
      throw new Error(`a socket path may have at most ${PATH_BYTES_MAX} bytes, but this one needs ${bytes}`)
    // Without `exclusive`, a `node:cluster` worker would accept connections through the primary.
    await once(server.listen({ path: endpoint, exclusive: true }), 'listening')
    if (IS_WINDOWS) writeFileSync(hidden, endpoint)
    chmodSync(hidden, 0o600)
    renameSync(hidden, path)
    return { path, inode: lstatSync(path, { bigint: true }).ino }
  } catch (error) {
    server.close()
    throw controlError(`cannot open a control socket at ${path}: ${(error as Error).message}`, error)
  } finally {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true })
  }
}

/** Removes the socket, unless another one has taken its place. */
export function unbind({ path, inode }: BoundSocket): void {
  if (statOf(path)?.ino === inode) removeSocket(path)
}

async function refuseIfTaken(path: string): Promise<void> {
  if (statOf(path) === undefined) return
  if (!isSocket(path)) throw controlError(`${path} exists and is not a socket; choose another path`)
  if (!(await removeIfAbandoned(path)))
    throw controlError(`another process is listening at ${path}; choose another path`)
}

/** The label is shorter in a folder with a long path, such as the temporary folder of macOS. */
function labelOf(nodeId: string, folder: string): string {
  const room = PATH_BYTES_MAX - Buffer.byteLength(`${folder}/`) - SUFFIX_LENGTH
  const length = IS_WINDOWS ? LABEL_CHARACTERS_MAX : Math.max(1, Math.min(room, LABEL_CHARACTERS_MAX))
  return nodeId.replace(/[^A-Za-z0-9_.-]+/g, '_').slice(0, length)
}

// On Windows, the control socket is a named pipe, and a marker file at the socket path holds its name. Only
// the owner and administrators can write to the pipe, and the node reveals nothing without a request.

const PREFIX = '\\\\.\\pipe\\skein-'
const NAME_BYTES = 16

function freshPipeName(): string {
  return PREFIX + randomBytes(NAME_BYTES).toString('hex')
}

/** Reads a marker file. Accepts only local skein pipes, so that it cannot redirect a client elsewhere. */
function pipeNamedIn(path: string): string | undefined {
  try {
    if (statSync(path).size !== PREFIX.length + 2 * NAME_BYTES) return undefined
    const name = readFileSync(path, 'latin1')
    return name.startsWith(PREFIX) && /^[0-9a-f]+$/.test(name.slice(PREFIX.length)) ? name : undefined
  } catch {
    return undefined
  }
}
