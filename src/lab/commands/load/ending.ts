/** Maps the completion, failure or interruption of `skein load` to an exit code. */
import { isSkeinError } from '../../../base/errors.js'
import { EXIT, onEndingSignal } from '../../../cli/exit.js'
import type { Failure } from '../../../cli/failure.js'
import { type FailureKind, LiveFailure } from '../../live/live-failure.js'

export interface Ending {
  readonly exit: number
  readonly failure?: Failure
}

/** An entry has no remedy if the message gives its own, or needs none. */
const FAILURES: Readonly<Record<FailureKind, readonly [code: string, remedy?: string]>> = {
  noStorage: ['ERR_LOAD_NO_STORAGE', 'Pass --data-dir <folder>, or set snapshots in --settings'],
  program: ['ERR_LOAD_PROGRAM', 'Fix or catch this error in the --program module'],
  nodeStart: ['ERR_LOAD_NODE_START', 'Check the node options in --settings and --program'],
  notFormed: ['ERR_LOAD_NOT_FORMED', 'Raise --timeout, or use fewer --nodes or --dilate auto'],
  timeout: [
    'ERR_LOAD_TIMEOUT',
    'Raise --timeout, use fewer --nodes or --dilate auto, or look for code that blocks the event loop',
  ],
  process: [
    'ERR_LOAD_PROCESS',
    'Read its output above. If memory or file descriptors ran out, raise --processes or use fewer --nodes',
  ],
  host: [
    'ERR_LOAD_HOST',
    'Check that the coordinator and every --host are running, connected and have the same files',
  ],
  scenario: ['ERR_LOAD_SCENARIO'],
  interrupted: ['ERR_LOAD_INTERRUPTED'],
}

/** Runs `work` with an `AbortSignal` that fires on a termination signal. */
export async function endingOf(work: (signal: AbortSignal) => Promise<void>): Promise<Ending> {
  const stop = new AbortController()
  let signalled: number | undefined
  const unhook = onEndingSignal((signal) => {
    signalled = EXIT[signal]
    stop.abort()
  })
  try {
    await work(stop.signal)
    return { exit: signalled ?? EXIT.done }
  } catch (error) {
    const failure = failureOf(error as Error)
    return { exit: signalled ?? (isSkeinError(error) ? EXIT.notBegun : EXIT.failed), failure }
  } finally {
    unhook()
  }
}

function failureOf(error: Error): Failure {
  if (!(error instanceof LiveFailure))
    return { code: isSkeinError(error) ? error.code : 'ERR_UNKNOWN', message: error.message }
  const [code, remedy] = FAILURES[error.kind]
  // The remedy ends the first line, because a stack trace may follow.
  return {
    code,
    message: remedy === undefined ? error.message : error.message.replace(/\.?$/m, `. ${remedy}`),
  }
}
