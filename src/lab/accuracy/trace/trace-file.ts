/** Reads and writes trace files as streams. */
import { type FileHandle, open } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { promisify } from 'node:util'
import { createGunzip, gzip } from 'node:zlib'
import { errorText, SkeinError } from '../../../base/errors.js'
import { TraceDecoder, truncated } from './decode-trace.js'
import { TraceEncoder, type TraceHeader } from './encode-trace.js'
import { TRACE_LIMITS } from './limits.js'
import type { LinkInfo, LinkTrace, Trace } from './trace.js'
import type { ZeroMeaning } from './zero-round-trips.js'

const compress = promisify(gzip)
/** Magic numbers in hex: gzip, pcap (both byte orders and precisions) and pcapng. */
const GZIP_HEAD = /^1f8b/
const CAPTURE_HEAD = /^(?:d4c3b2a1|a1b2c3d4|4d3cb2a1|a1b23c4d|0a0d0d0a)/
const HEAD_BYTES = 4
const PIECE_CHARACTERS = 256 * 1024

/**
 * Writes a trace as a series of complete gzip members, so a killed recorder loses only unflushed data. After
 * a write error or a 16 MiB backlog, every call throws `ERR_SKEIN_TRACE`; the data already written stays
 * valid.
 */
export class TraceWriter {
  private readonly encoder = new TraceEncoder()
  private text = ''
  private linkCount = 0
  private pendingBytes = 0
  private writeQueue: Promise<void> = Promise.resolve()
  /** Once set, new data is rejected. Queued data is still written unless the disk has failed. */
  private failure: SkeinError | undefined
  private isDiskBroken = false

  private constructor(
    private readonly path: string,
    private readonly file: FileHandle,
  ) {}

  /** Creates `path`, which must not exist. */
  static async create(path: string, header: TraceHeader): Promise<TraceWriter> {
    const file = await open(path, 'wx').catch((cause: unknown) => {
      throw fileError(path, cause)
    })
    const writer = new TraceWriter(path, file)
    writer.text = writer.encoder.header(header)
    return writer
  }

  /** Adds a link and returns its number. Each incarnation of a subject needs a new link. */
  addLink(info: LinkInfo): number {
    this.append(this.encoder.link(info))
    this.linkCount += 1
    return this.linkCount - 1
  }

  /**
   * Adds a heartbeat. `sentUs` is on the subject's clock and `arrivedUs` on the observer's. For a lost
   * heartbeat, omit `arrivedUs` or skip its sequence number.
   */
  beat(link: number, sequence: number, sentUs: number, arrivedUs?: number): void {
    this.append(this.encoder.beat(link, sequence, sentUs, arrivedUs))
  }

  /** Adds an observer pause, on the observer's clock. */
  pause(observer: string, fromUs: number, untilUs: number): void {
    this.append(this.encoder.pause(observer, fromUs, untilUs))
  }

  /** Resolves when all data so far has been written. */
  async flush(): Promise<void> {
    this.writePiece()
    await this.writeQueue
    if (this.failure !== undefined) throw this.failure
  }

  /** Writes the end marker and closes the file. After a failure, omits the marker and rethrows. */
  async close(): Promise<void> {
    try {
      this.append(this.encoder.end())
      await this.flush()
    } finally {
      await this.writeQueue
      await this.file.close()
    }
  }

  private append(text: string): void {
    if (this.failure !== undefined) throw this.failure
    this.text += text
    if (this.text.length >= PIECE_CHARACTERS) this.writePiece()
  }

  private writePiece(): void {
    if (this.text === '' || this.failure !== undefined) return
    const piece = Buffer.from(this.text)
    this.text = ''
    this.pendingBytes += piece.length
    if (this.pendingBytes > TRACE_LIMITS.pendingBytesMax) {
      this.failure = fileError(this.path, new Error('the disk is too slow'))
      return
    }
    this.writeQueue = this.writeQueue.then(() => this.write(piece))
  }

  private async write(piece: Buffer): Promise<void> {
    if (this.isDiskBroken) return
    try {
      await this.file.appendFile(await compress(piece))
      this.pendingBytes -= piece.length
    } catch (cause) {
      this.isDiskBroken = true
      this.failure ??= fileError(this.path, cause)
    }
  }
}

export interface ReadTraceOptions {
  /** Accepts a truncated file, such as that of a killed recorder. Default: false. */
  readonly allowTruncated?: boolean
  /** Treats send and arrival times as readings of one clock. Default: false. */
  readonly oneClock?: boolean
  /** What a round trip of 0 means in a CSV file. Default: what the file shows. */
  readonly zeroRtt?: ZeroMeaning | undefined
}

/** Reads a trace in any supported format, gzipped or not. Throws `ERR_SKEIN_TRACE` with the file name. */
export async function readTraceFile(
  path: string,
  { allowTruncated = false, oneClock = false, zeroRtt }: ReadTraceOptions = {},
): Promise<Trace> {
  try {
    const trace = await decodeFile(path, new TraceDecoder(zeroRtt), allowTruncated)
    return oneClock ? { ...trace, links: trace.links.map(onOneClock) } : trace
  } catch (cause) {
    throw fileError(path, cause)
  }
}

function onOneClock(link: LinkTrace): LinkTrace {
  const early = link.arrivedMs.findIndex((ms, beat) => ms < link.sentMs[beat]!)
  if (early < 0) return { ...link, oneClock: true }
  throw new Error(
    `seq ${link.firstSequence + early} arrives before it is sent, so the clocks differ. Remove --one-clock`,
  )
}

async function decodeFile(path: string, decoder: TraceDecoder, allowTruncated: boolean): Promise<Trace> {
  const { head, input } = await openAndPeek(path)
  if (CAPTURE_HEAD.test(head)) {
    input.destroy()
    throw new Error(
      'this is a packet capture. Convert it with tshark -r <file> -Y <filter> -T fields -E header=y -e frame.time_epoch -e ip.src -e ip.dst',
    )
  }
  const source = GZIP_HEAD.test(head) ? gunzipped(input) : input
  try {
    for await (const chunk of source) decoder.push(chunk)
  } catch (cause) {
    const { code = '', message } = cause as NodeJS.ErrnoException
    if (!code.startsWith('Z_')) throw cause
    if (code !== 'Z_BUF_ERROR')
      throw new Error(`the gzip data is corrupt after ${decoder.beats} heartbeats (${message})`, { cause })
    if (!allowTruncated) throw truncated(decoder.beats, cause)
    return decoder.finish(true, true)
  }
  return decoder.finish(allowTruncated)
}

/** Returns the magic number and a stream of the whole file. It does not seek, so the file may be a pipe. */
async function openAndPeek(path: string): Promise<{ readonly head: string; readonly input: Readable }> {
  const file = await open(path)
  try {
    const head = Buffer.alloc(HEAD_BYTES)
    let length = 0
    while (length < HEAD_BYTES) {
      const { bytesRead } = await file.read(head, length, HEAD_BYTES - length, null)
      if (bytesRead === 0) break
      length += bytesRead
    }
    const input = file.createReadStream()
    input.unshift(head.subarray(0, length))
    return { head: head.toString('hex', 0, length), input }
  } catch (error) {
    await file.close()
    throw error
  }
}

function fileError(path: string, cause: unknown): SkeinError {
  const why = errorText(cause)
  return new SkeinError('ERR_SKEIN_TRACE', `${path}: ${why.replace(/\.$/, '')}.`, { cause })
}

// Decompresses a stream, including all that precedes a truncation.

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
