/**
 * One small value in a preallocated file, so that it can still be changed when the disk is full.
 *
 * The file has two halves of equal size. Each holds a CRC-32 and a length (32 bits, little-endian), then the
 * value. A write syncs the first half before it touches the second. So neither a crash during a write nor
 * damage to one half can roll back a value whose write has completed. The authority stores its votes in one.
 */
import { constants, type FileHandle, open, readFile, rename } from 'node:fs/promises'
import zlib from 'node:zlib'
import { writeDurably } from './durable-file.js'
import { type OnFault, storageError, WriteMonitor } from './faults.js'
import type { Register } from './storage.js'

const HEADER_BYTES = 8
const HALF_BYTES_MIN = 16 * 1024

/**
 * Liveness: each file operation costs a turn of the event loop, which takes seconds on an overloaded node, and a
 * vote waits for all of them. So on Linux a write syncs itself. Elsewhere `O_DSYNC` may not flush the disk's cache.
 */
const WRITE_SYNCS = process.platform === 'linux'

export class RegisterFile implements Register {
  readonly #monitor: WriteMonitor
  /** 0 while there is no file. */
  #halfBytes = 0
  /** The halves in the order of writing. One that is damaged or outdated comes first. */
  #order = [0, 1]
  /** Stays open until the end of the turn. A write that follows at once then saves the turn for opening. */
  #idleFile: FileHandle | undefined

  constructor(
    private readonly path: string,
    private readonly onFault: OnFault,
  ) {
    this.#monitor = new WriteMonitor(path, onFault)
  }

  async read(): Promise<Uint8Array | undefined> {
    try {
      const file = await readFile(this.path)
      const halfBytes = Math.floor(file.length / 2)
      const [first, second] = [valueIn(file.subarray(0, halfBytes)), valueIn(file.subarray(halfBytes))]
      const value = first ?? second
      if (value === undefined) return await this.#setAside()
      this.#halfBytes = halfBytes
      // This also syncs a value that the last process wrote just before it was killed.
      this.#order = first === undefined ? [0, 1] : [1, 0]
      await this.#overwrite(framed(value))
      return value
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw storageError(
        `${this.path} cannot be opened for reading and writing; the node was not started`,
        error,
      )
    }
  }

  write(value: Uint8Array): Promise<void> {
    const frame = framed(value)
    return this.#monitor.over(() =>
      frame.length <= this.#halfBytes ? this.#overwrite(frame) : this.#grow(frame),
    )
  }

  async #overwrite(frame: Buffer): Promise<void> {
    const flags = constants.O_RDWR | (WRITE_SYNCS ? constants.O_DSYNC : 0)
    const file = this.#idleFile ?? (await open(this.path, flags))
    this.#idleFile = undefined
    try {
      for (const half of this.#order) {
        // If this write fails, the next one starts with the same half, so that the other stays intact.
        this.#order = [half, 1 - half]
        const { bytesWritten } = await file.write(frame, 0, frame.length, half * this.#halfBytes)
        if (bytesWritten < frame.length) throw new Error('the disk accepted only a part of the write')
        if (!WRITE_SYNCS) await file.datasync()
      }
      this.#order = [0, 1]
    } finally {
      this.#idleFile = file
      setImmediate(() => this.#closeIdleFile())
    }
  }

  /** The outcome of each write is known, and closing cannot change it. */
  #closeIdleFile(): void {
    this.#idleFile?.close().catch(() => {})
    this.#idleFile = undefined
  }

  async #grow(frame: Buffer): Promise<void> {
    const halfBytes = Math.ceil((4 * frame.length) / HALF_BYTES_MIN) * HALF_BYTES_MIN
    const half = Buffer.concat([frame], halfBytes)
    this.#closeIdleFile()
    // After a failure, the size of the file is unknown.
    this.#halfBytes = 0
    await writeDurably(this.path, [half, half])
    this.#halfBytes = halfBytes
  }

  async #setAside(): Promise<undefined> {
    const setAside = `${this.path}.damaged`
    await rename(this.path, setAside)
    this.onFault({ path: this.path, fault: 'it is damaged, and the node continues without it', setAside })
    return undefined
  }
}

function framed(value: Uint8Array): Buffer {
  const frame = Buffer.concat([Buffer.alloc(HEADER_BYTES), value])
  frame.writeUInt32LE(value.length, 4)
  frame.writeUInt32LE(zlib.crc32(frame.subarray(4)), 0)
  return frame
}

function valueIn(half: Buffer): Buffer | undefined {
  if (half.length < HEADER_BYTES) return undefined
  const end = HEADER_BYTES + half.readUInt32LE(4)
  const isWhole = end <= half.length && zlib.crc32(half.subarray(4, end)) === half.readUInt32LE(0)
  return isWhole ? half.subarray(HEADER_BYTES, end) : undefined
}
