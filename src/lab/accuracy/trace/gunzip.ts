/** Decompresses a stream, including all that precedes a truncation. */
import type { Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'

/** If the end is missing, throws zlib's `Z_BUF_ERROR`. A reader that awaits nothing else has every byte by then. */
export async function* gunzipped(input: Readable): AsyncGenerator<Buffer> {
  const gunzip = createGunzip()
  // Not a pipeline: if the end arrives while a chunk is queued, zlib's error discards that chunk's output.
  const feed = async () => {
    for await (const chunk of input) await new Promise((written) => gunzip.write(chunk, written))
    gunzip.end()
  }
  feed().catch((error: Error) => gunzip.destroy(error))
  try {
    yield* gunzip
  } finally {
    input.destroy()
  }
}
