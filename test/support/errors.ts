/** Catches the error that a test expects. */
import type { SkeinError } from '../../src/base/errors.js'

/** Resolves with what `task` throws or rejects with. Rejects if it succeeds. */
export async function errorOf(task: Promise<unknown> | (() => unknown)): Promise<SkeinError> {
  let value: unknown
  try {
    value = await (typeof task === 'function' ? task() : task)
  } catch (error) {
    return error as SkeinError
  }
  throw new Error(`expected an error, got ${String(value)}`)
}

/** Resolves with the code of the rejection, or with 'resolved'. */
export function codeOf(task: Promise<unknown>): Promise<string> {
  return task.then(
    () => 'resolved',
    (error) => error.code ?? Promise.reject(error),
  )
}

/** Runs `task`, and resolves with the next `count` uncaught exceptions, which the test runner does not see. */
export async function uncaughtErrorsOf(task: () => unknown, count = 1): Promise<unknown[]> {
  const errors: unknown[] = []
  const caught = new Promise<void>((resolve) =>
    process.setUncaughtExceptionCaptureCallback((error) => void (errors.push(error) === count && resolve())),
  )
  try {
    await task()
    await caught
    return errors
  } finally {
    process.setUncaughtExceptionCaptureCallback(null)
  }
}
