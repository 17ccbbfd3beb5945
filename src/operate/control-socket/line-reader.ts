/** Splits a byte stream into lines. The caller pulls them, so it can apply backpressure. */
const LINE_FEED = 0x0a

type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>

/** Yields each complete line without its newline. Throws `tooLong()` as soon as a line exceeds the limit. */
export async function* readLines(
  chunks: Chunks,
  lineBytesMax: number,
  tooLong: () => Error,
): AsyncGenerator<Buffer> {
  /** The parts of the current line. */
  const parts: Buffer[] = []
  let lineBytes = 0
  for await (let chunk of chunks)
    while (chunk.length > 0) {
      const end = chunk.indexOf(LINE_FEED)
      const part = end === -1 ? chunk : chunk.subarray(0, end)
      lineBytes += part.length
      if (lineBytes > lineBytesMax) throw tooLong()
      parts.push(part)
      if (end === -1) break
      yield Buffer.concat(parts.splice(0))
      lineBytes = 0
      chunk = chunk.subarray(end + 1)
    }
}

/** Completes the last line, for input that need not end with a newline. */
export async function* withFinalNewline(chunks: Chunks): AsyncGenerator<Buffer> {
  yield* chunks
  yield Buffer.of(LINE_FEED)
}
