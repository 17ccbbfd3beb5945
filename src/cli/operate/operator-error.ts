/** The errors of operator commands, and their exit codes. */
import { isSkeinError } from '../../base/errors.js'
import { EXIT } from '../exit.js'
import { printFailure, USAGE_CODE } from '../failure.js'

export class OperatorError extends Error {
  constructor(
    message: string,
    /** The node's error code, if it refused the command. */
    readonly code = 'ERR_FAILED',
    readonly exit: number = EXIT.failed,
  ) {
    super(message)
  }
}

/** The node is not in a cluster. The message gives the reason. */
export const NOT_JOINED = 'ERR_NOT_JOINED'

/** No node could be reached, or several match. */
export class NoAgent extends OperatorError {
  constructor(message: string) {
    super(message, 'ERR_NO_AGENT', EXIT.notBegun)
  }
}

/** Creates a usage error that commander cannot detect. */
export function wrongUsage(message: string): OperatorError {
  return new OperatorError(message, USAGE_CODE, EXIT.notBegun)
}

/** Runs a command and returns its exit code. Prints expected errors to stderr. */
export async function exitCodeOf(run: () => Promise<void>): Promise<number> {
  try {
    await run()
    return EXIT.done
  } catch (error) {
    if (!(error instanceof OperatorError) && !isSkeinError(error)) throw error
    printFailure(error)
    return error instanceof OperatorError ? error.exit : EXIT.failed
  }
}
