import { accessSync, constants } from 'node:fs'
import { dirname } from 'node:path'
import type { Command } from 'commander'

/** Fails early if the directory of `file` is not writable. `what` names the output in the error. */
export function expectFolder(command: Command, file: string, what: string): void {
  try {
    accessSync(dirname(file), constants.W_OK)
  } catch (error) {
    command.error(`error: the ${what} cannot be written: ${(error as Error).message}`)
  }
}
