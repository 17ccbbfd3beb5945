/** Maps the completion, failure or interruption of `skein load` to an exit code. */
import { isSkeinError } from '../../errors.js'
import { ENDING_SIGNALS, type EndingSignal, EXIT } from '../exit.js'
import type { Failure } from '../failure.js'

export interface Ending {
  readonly exit: number
  readonly failure?: Failure
}

/** Runs `work` with an `AbortSignal` that fires on a termination signal. */
export async function endingOf(work: (signal: AbortSignal) => Promise<void>): Promise<Ending> {
  const stop = new AbortController()
  let signalled: number | undefined
  const onSignal = (signal: NodeJS.Signals): void => {
    signalled = EXIT[signal as EndingSignal]
    stop.abort()
  }
  for (const signal of ENDING_SIGNALS) process.on(signal, onSignal)
  try {
    await work(stop.signal)
    return { exit: signalled ?? EXIT.done }
  } catch (error) {
    const failure = {
      code: isSkeinError(error) ? error.code : 'ERR_UNKNOWN',
      message: (error as Error).message,
    }
    return { exit: signalled ?? (isSkeinError(error) ? EXIT.notBegun : EXIT.failed), failure }
  } finally {
    for (const signal of ENDING_SIGNALS) process.off(signal, onSignal)
  }
}
