/**
 * Lets the nodes of this thread act when it exits: by `process.exit()`, an uncaught exception or an unhandled
 * rejection. They share one `exit` listener, which exists only while a node does. It runs before the application's
 * listeners, so that those can still flush what an abort listener has logged (R8 in docs/internals/rules.md).
 */

/** `step` must be synchronous, because the event loop does not run again. Returns a function that cancels it. */
export type AtExit = (step: () => void) => () => void

const steps = new Set<() => void>()

export const atProcessExit: AtExit = (step) => {
  if (steps.size === 0) process.prependListener('exit', onExit)
  steps.add(step)
  return () => {
    steps.delete(step)
    if (steps.size === 0) process.off('exit', onExit)
  }
}

function onExit(): void {
  for (const step of [...steps]) attempt(step)
}

function attempt(step: () => void): void {
  const { exit } = process
  try {
    // An abort listener that calls `process.exit()` would replace the exit code. That call now ends only the listener.
    process.exit = () => {
      throw new Error('the process is already exiting')
    }
    step()
  } catch {
    // The exit may have interrupted any code. An exception here would replace its cause and its exit code.
  } finally {
    process.exit = exit
  }
}
