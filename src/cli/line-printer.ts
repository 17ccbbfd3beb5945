/** Prints a command's results to stdout. */
import { EXIT } from './exit.js'
import { printFailure } from './failure.js'
import { stdoutSink } from './stdout.js'

export type Print = (line: string) => void

/**
 * The printer exits the process if a write fails. It does so silently for a closed pipe, as with `| head`.
 */
export function linePrinter(): Print {
  const end = ({ code = 'ERR_UNKNOWN', message }: NodeJS.ErrnoException) => {
    if (code === 'EPIPE') process.exit(EXIT.SIGPIPE)
    printFailure({ code, message: `standard output cannot be written: ${message}` })
    process.exit(EXIT.failed)
  }
  const sink = stdoutSink(end)
  return (line) => {
    try {
      sink(`${line}\n`)
    } catch (error) {
      end(error as Error)
    }
  }
}
