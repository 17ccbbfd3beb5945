/**
 * Where `skein agent` remembers the last members of its cluster without being asked: in the state folder of its user, in a file for each
 * node. A node that takes any free port is another one each time, and remembers nothing.
 */
import { createHash } from 'node:crypto'
import { homedir } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { parseAddress } from '../core/model/address.js'
import { MembersFile } from '../services/storage/members-file.js'

export interface RememberedNode {
  readonly cluster: string
  /** Undefined where it follows from the address. */
  readonly nodeId: string | undefined
  readonly listen: string
}

/** Of a name in the name of a file. What tells two nodes apart is the digest behind it. */
const LABEL_CHARACTERS_MAX = 32
const DIGEST_DIGITS = 16

/** Undefined for a node that there is nothing to remember for. Touches nothing; `tell` hears of what cannot be read or written. */
export function memoryOf(node: RememberedNode, tell: (message: string) => void): MembersFile | undefined {
  const { port = 0 } = parseAddress(node.listen) ?? {}
  if (port === 0) return undefined
  const folder = stateFolder()
  if (folder === undefined) {
    tell(`there is no home folder to remember the last members of the cluster in; ${WAY_OUT}`)
    return undefined
  }
  return new MembersFile(join(folder, fileNameOf(node)), node.cluster, ({ path, fault }) =>
    tell(`the last members of the cluster are remembered in ${path}: ${fault}; ${WAY_OUT}`),
  )
}

const WAY_OUT =
  'the node serves all the same. $XDG_STATE_HOME is where another folder can be named, and --no-memory does without'

/** By the rules of XDG a relative path counts as none. */
function stateFolder(): string | undefined {
  const given = process.env['XDG_STATE_HOME'] ?? ''
  if (isAbsolute(given)) return join(given, 'skein')
  const home = homeFolder()
  return isAbsolute(home) ? join(home, '.local', 'state', 'skein') : undefined
}

/** A user without an entry in the list of users has none, and may not even be asked for it. */
function homeFolder(): string {
  try {
    return homedir()
  } catch {
    return ''
  }
}

/** Whatever the names are, it is one name in one folder, and nobody else's. */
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
