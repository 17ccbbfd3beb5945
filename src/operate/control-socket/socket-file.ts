/**
 * Where control sockets lie, and how one gets there. A socket appears under its name only when it is owner-only and listens: so one
 * that refuses connections is abandoned, and may be removed by whoever finds it. On Windows a note stands in its place (`named-pipe.ts`).
 */
import { randomBytes } from 'node:crypto'
import {
  type BigIntStats,
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { connect, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { SkeinError } from '../../errors.js'
import { freshPipeName, pipeNamedIn } from './named-pipe.js'

const EXTENSION = '.sock'

const IS_WINDOWS = process.platform === 'win32'

/** What the kernel takes as the path of a socket; longer ones would be cut without a word. */
const PATH_BYTES_MAX = process.platform === 'linux' ? 107 : 103

/** Of chance in the name of a socket. */
const SUFFIX_BYTES = 4

/** Of the nodeId in the name of a socket. */
const LABEL_CHARACTERS_MAX = 32

function controlError(message: string, cause?: unknown): SkeinError {
  return new SkeinError('ERR_SKEIN_CONTROL', `${message}. The node is unaffected`, { cause })
}

/**
 * As `bigint`, which has a buffer of its own. Node.js 20 and 22 stop following links in `realpathSync` while the ordinary one tells of a
 * socket, and the next package that anybody imports through a link, as pnpm installs them, is empty or lacks its dependencies.
 */
function statOf(path: string): BigIntStats | undefined {
  return lstatSync(path, { bigint: true, throwIfNoEntry: false })
}

/** Not by `rmSync`, which looks at it first, with the ordinary buffer. */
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
 * Folders in which agents of this user put their sockets, the best first. A service and a login shell differ in
 * `XDG_RUNTIME_DIR`, so whoever looks for agents looks into all of them.
 */
export function controlFolders(): readonly string[] {
  // There each user has a folder for temporary files of their own.
  if (IS_WINDOWS) return [join(tmpdir(), 'skein')]
  const folders = [join(tmpdir(), `skein-${process.getuid?.()}`)]
  const runtime = process.env['XDG_RUNTIME_DIR']
  // Kept by `su` and `sudo -E`, it may be another user's.
  if (runtime !== undefined && isOurs(statOf(runtime))) folders.unshift(join(runtime, 'skein'))
  return folders
}

/** Undefined for a folder that only its owner, who is this user, can use; and for one that is not there. */
export function faultOf(folder: string): string | undefined {
  const stat = statOf(folder)
  if (stat === undefined) return undefined
  // A link or another owner's folder in a public place is how somebody else would listen in.
  if (!stat.isDirectory()) return `${folder} is not a folder; remove it`
  // Node.js makes owners and modes up there.
  if (IS_WINDOWS) return undefined
  if (!isOurs(stat)) return `${folder} belongs to another user (uid ${stat.uid}); remove it`
  if ((stat.mode & 0o077n) !== 0n) return `${folder} is open to other users; chmod 700 it`
  return undefined
}

/** Sockets in the folders of this user, whether somebody listens there or not. */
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

/** A name that nobody has had: a socket that is removed as abandoned is never a successor's. */
export function freshSocketPath(nodeId: string): string {
  const folder = controlFolders()[0] as string
  try {
    mkdirSync(folder, { mode: 0o700, recursive: true })
  } catch (error) {
    throw controlError(`there is no control socket: ${(error as Error).message}`, error)
  }
  const fault = faultOf(folder)
  if (fault !== undefined) throw controlError(`there is no control socket: ${fault}, or choose a path`)
  return join(folder, `${labelOf(nodeId)}-${randomBytes(SUFFIX_BYTES).toString('hex')}${EXTENSION}`)
}

/** Those that nodes of this name have made: an agent may be silent while its neighbour is asked for. */
export function socketPathsOf(nodeId: string): readonly string[] {
  const suffixLength = 1 + 2 * SUFFIX_BYTES + EXTENSION.length
  return socketPaths().filter((path) => basename(path).slice(0, -suffixLength) === labelOf(nodeId))
}

/** Removes what former processes of this node have left behind. */
export async function sweepFor(nodeId: string): Promise<void> {
  for (const path of socketPathsOf(nodeId)) await removeIfAbandoned(path)
}

/** True when nobody listened there; then the socket is gone. */
export async function removeIfAbandoned(path: string): Promise<boolean> {
  const code = await new Promise<string | undefined>((done) => {
    const socket = connect(endpointOf(path))
    socket.once('connect', () => done(undefined))
    socket.once('error', (error: NodeJS.ErrnoException) => done(error.code))
    socket.once('connect', () => socket.destroy())
  })
  // A pipe goes with its process, and leaves its note behind.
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
 * Listens at `path`, where the socket appears complete: bound in a folder that nobody else can enter, then moved. Replaces an
 * abandoned socket, and nothing else.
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
      throw new Error(`the path of a socket has at most ${PATH_BYTES_MAX} bytes, this one needs ${bytes}`)
    await new Promise<void>((listening, failed) => {
      server.once('error', failed)
      // In a worker of `node:cluster` the socket would else be the primary's, and every connection would wait for that process.
      server.listen({ path: endpoint, exclusive: true }, () => {
        server.off('error', failed)
        listening()
      })
    })
    if (IS_WINDOWS) writeFileSync(hidden, endpoint)
    chmodSync(hidden, 0o600)
    renameSync(hidden, path)
    return { path, inode: lstatSync(path, { bigint: true }).ino }
  } catch (error) {
    server.close()
    throw controlError(`there is no control socket at ${path}: ${(error as Error).message}`, error)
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
  if (!isSocket(path)) throw controlError(`${path} exists and is no socket; it was left as it is`)
  if (!(await removeIfAbandoned(path)))
    throw controlError(`somebody listens at ${path} already; choose another path`)
}

function labelOf(nodeId: string): string {
  return nodeId.replace(/[^A-Za-z0-9_.-]+/g, '_').slice(0, LABEL_CHARACTERS_MAX)
}
