/** Wraps stdout so that write errors are reported instead of crashing the process. */
import { fstatSync, writeFileSync } from 'node:fs'
import type { Sink } from './output.js'

const STDOUT_FD = 1

/**
 * Terminals and pipes use Node's stream, which reports errors to `onError`. Files and devices are written
 * directly, because the stream would stop permanently after one failed write.
 */
export function stdoutSink(onError: (error: NodeJS.ErrnoException) => void): Sink {
  // `bigint` uses a separate stat buffer. While the default one describes a pipe, Node.js 20 and 22 do not
  // resolve symlinked packages.
  const kind = fstatSync(STDOUT_FD, { bigint: true })
  if (!process.stdout.isTTY && !kind.isFIFO() && !kind.isSocket()) {
    return (text) => {
      // Unlike `writeSync`, this reports a disk that fills up in the middle of the text.
      writeFileSync(STDOUT_FD, text)
    }
  }
  process.stdout.on('error', onError)
  return (text) => {
    // `writable` turns false before the error event is emitted.
    if (!process.stdout.writable)
      throw Object.assign(new Error('standard output is closed'), { code: 'EPIPE' })
    process.stdout.write(text)
  }
}

/** Resolves once the earlier writes have completed or failed. Without this, a slow reader fills the heap. */
export function stdoutFlushed(): Promise<unknown> {
  return new Promise((resolve) => process.stdout.write('', resolve))
}
