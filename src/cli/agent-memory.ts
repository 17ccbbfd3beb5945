/**
 * Locates the file in which an agent without a data directory persists its member list: one file per node in
 * the user's state directory. A node on port 0 has no stable identity, so it gets no file.
 */
import { createHash } from 'node:crypto'
import { homedir } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { parseAddress } from '../base/address.js'
import { MembersFile } from '../services/storage/members-file.js'

export interface RememberedNode {
  readonly cluster: string
  /** Undefined if it defaults to the address. */
  readonly nodeId: string | undefined
  readonly listen: string
}

/** Limits the readable part of the file name. The digest makes the name unique. */
const LABEL_CHARACTERS_MAX = 32
const DIGEST_DIGITS = 16

/** Returns undefined if the node gets no file. Does no I/O; `log` receives later read and write errors. */
export function memoryOf(node: RememberedNode, log: (message: string) => void): MembersFile | undefined {
  const { port = 0 } = parseAddress(node.listen) ?? {}
  if (port === 0) return undefined
  const folder = stateFolder()
  if (folder === undefined) {
    log(`cannot persist the member list: there is no home directory; ${REMEDY}`)
    return undefined
  }
  return new MembersFile(join(folder, fileNameOf(node)), node.cluster, ({ path, fault }) =>
    log(`cannot use the saved member list in ${path}: ${fault}; ${REMEDY}`),
  )
}

const REMEDY = 'the node keeps running. Set $XDG_STATE_HOME to another directory, or pass --no-memory'

/** The XDG specification says to ignore a relative path. */
function stateFolder(): string | undefined {
  const given = process.env['XDG_STATE_HOME'] ?? ''
  if (isAbsolute(given)) return join(given, 'skein')
  const home = homeFolder()
  return isAbsolute(home) ? join(home, '.local', 'state', 'skein') : undefined
}

/** `homedir()` throws for a user without a passwd entry. */
function homeFolder(): string {
  try {
    return homedir()
  } catch {
    return ''
  }
}

/** Returns a unique file name without path separators, whatever the inputs contain. */
export function fileNameOf({ cluster, nodeId, listen }: RememberedNode): string {
  const names = [cluster, nodeId ?? listen]
  const digest = createHash('sha256')
    .update(JSON.stringify([...names, listen]))
    .digest('hex')
  return `${[...names.map(labelOf), digest.slice(0, DIGEST_DIGITS)].join('-')}.json`
}

function labelOf(name: string): string {
  return name.replace(/[^A-Za-z0-9_]+/g, '_').slice(0, LABEL_CHARACTERS_MAX)
}
