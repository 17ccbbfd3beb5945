/**
 * Reads a text file of limited size. It serves file discovery and the Kubernetes service account. `errors`
 * builds the caller's kind of error.
 */
import { createReadStream } from 'node:fs'
import { BadText, textOf } from '../base/options/text-file.js'
import type { ErrorFactory } from './discovery.js'

/** Rejects if the file is unreadable, is not text, or exceeds `bytesMax`. */
export async function readWhole(
  errors: ErrorFactory,
  file: string,
  bytesMax: number,
  signal: AbortSignal,
): Promise<string> {
  const chunks: Buffer[] = []
  try {
    // `end` is inclusive. The extra byte reveals a file that is too long.
    for await (const chunk of createReadStream(file, { end: bytesMax, signal })) chunks.push(chunk)
  } catch (error) {
    if (signal.aborted) throw errors.aborted(signal)
    const { message } = error as Error
    throw errors.failed('unavailable', `${file} cannot be read (${message})`, error)
  }
  const bytes = Buffer.concat(chunks)
  if (bytes.length > bytesMax) throw errors.failed('tooMuch', `${file} is longer than ${bytesMax} bytes`)
  try {
    return textOf(bytes)
  } catch (error) {
    if (!(error instanceof BadText)) throw error
    throw errors.failed('malformed', `${file} cannot be used: ${error.message}`, error)
  }
}
