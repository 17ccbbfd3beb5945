/** Splits a byte stream into lines. The caller pulls them, so it can apply backpressure. */
const LINE_FEED = 0x0a

export class LineReader {
  /** Bytes without a line feed, before `chunk`. */
  private head: Buffer[] = []
  private headBytes = 0
  private chunk: Buffer = Buffer.alloc(0)

  constructor(
    private readonly lineBytesMax: number,
    private readonly decode = (line: Buffer) => line.toString('utf8'),
  ) {}

  /** All lines of the previous chunk must have been read. */
  push(chunk: Buffer): void {
    this.chunk = chunk
  }

  /** Returns the next complete line without its newline, or undefined. */
  next(): string | undefined {
    if (this.isTooLong) return undefined
    const end = this.chunk.indexOf(LINE_FEED)
    const taken = end === -1 ? this.chunk.length : end
    this.headBytes += taken
    if (this.isTooLong) return undefined
    if (taken > 0) this.head.push(this.chunk.subarray(0, taken))
    this.chunk = this.chunk.subarray(end === -1 ? taken : end + 1)
    if (end === -1) return undefined
    const line = this.decode(Buffer.concat(this.head))
    this.head = []
    this.headBytes = 0
    return line
  }

  /** True once a line has exceeded the limit. No further lines are returned. */
  get isTooLong(): boolean {
    return this.headBytes > this.lineBytesMax
  }
}
