/** Prints command errors to stderr, so that stdout contains only results. */
import type { Command } from 'commander'
import { EXIT } from './exit.js'

export interface Failure {
  readonly code: string
  readonly message: string
}

/** Prints the error as the last line of stderr. With `--json`, it uses the management API's error format. */
export function printFailure({ code, message }: Failure, plain = `skein: ${message}`): void {
  process.stderr.write(`${wantsJson() ? JSON.stringify({ error: { code, message } }) : plain}\n`)
}

/** Prints the error with its code as a prefix. */
export function printCodedFailure(failure: Failure): void {
  printFailure(failure, `${failure.code}: ${failure.message}`)
}

export const USAGE_CODE = 'ERR_SKEIN_INVALID_OPTION'

/** Gives usage errors a uniform format and exit code in this command and its subcommands. */
export function withUsageErrors(command: Command): Command {
  command
    .configureOutput({
      outputError: (text) => {
        const message = text
          .trim()
          .replace(/^error: /, '')
          .replaceAll('\n', ' ')
        printCodedFailure({ code: USAGE_CODE, message })
      },
    })
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? EXIT.done : EXIT.notBegun))
  command.commands.forEach(withUsageErrors)
  return command
}

/** Reads `argv` directly, because parsing may have failed. */
function wantsJson(): boolean {
  return process.argv.includes('--json')
}
