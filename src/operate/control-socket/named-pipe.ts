/**
 * On Windows Node.js listens on named pipes instead of Unix sockets, and these have no place among files. So a note with the name of its
 * pipe lies where a socket would. Windows lets only its owner and administrators write to a pipe, and an agent says nothing unasked.
 */
import { randomBytes } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'

const PREFIX = '\\\\.\\pipe\\skein-'
const NAME_BYTES = 16

export function freshPipeName(): string {
  return PREFIX + randomBytes(NAME_BYTES).toString('hex')
}

/** Undefined where `path` is no such note: it never leads to another program's pipe, or to another machine. */
export function pipeNamedIn(path: string): string | undefined {
  try {
    if (statSync(path).size !== PREFIX.length + 2 * NAME_BYTES) return undefined
    const name = readFileSync(path, 'latin1')
    return name.startsWith(PREFIX) && /^[0-9a-f]+$/.test(name.slice(PREFIX.length)) ? name : undefined
  } catch {
    return undefined
  }
}
