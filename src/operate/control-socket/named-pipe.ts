/**
 * On Windows, the control socket is a named pipe, and a marker file at the socket path holds its name. Only
 * the owner and administrators can write to the pipe, and the node sends nothing without a request.
 */
import { randomBytes } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'

const PREFIX = '\\\\.\\pipe\\skein-'
const NAME_BYTES = 16

export function freshPipeName(): string {
  return PREFIX + randomBytes(NAME_BYTES).toString('hex')
}

/** Reads a marker file. Accepts only local skein pipes, so that it cannot redirect a client elsewhere. */
export function pipeNamedIn(path: string): string | undefined {
  try {
    if (statSync(path).size !== PREFIX.length + 2 * NAME_BYTES) return undefined
    const name = readFileSync(path, 'latin1')
    return name.startsWith(PREFIX) && /^[0-9a-f]+$/.test(name.slice(PREFIX.length)) ? name : undefined
  } catch {
    return undefined
  }
}
