/**
 * Collects the short text values that one stream yields while its lane waits for a flush. Speed: they then share one
 * UTF-8 conversion and one append to the outbox, which together cost about half as much as a value's JSON.
 */
import { JOINED_BYTES } from './chunk-queue.js'
import type { Stream } from './stream.js'

/** The most credit that a batch reserves. A character reserves three bytes, so ASCII fills about one joined frame. */
const RESERVED_BYTES_MAX = 3 * JOINED_BYTES

export class TextBatch {
  #stream: Stream | undefined
  #texts: string[] = []
  #reservedBytes = 0

  constructor(
    private readonly write: (stream: Stream, texts: readonly string[], reservedBytes: number) => void,
  ) {}

  /** The stream has spent `bytesMax` of its credit on this text. */
  add(stream: Stream, text: string, bytesMax: number): void {
    if (stream !== this.#stream || this.#reservedBytes + bytesMax > RESERVED_BYTES_MAX) this.flush()
    this.#stream = stream
    this.#texts.push(text)
    this.#reservedBytes += bytesMax
  }

  readonly flush = (): void => {
    const [stream, texts, reservedBytes] = [this.#stream, this.#texts, this.#reservedBytes]
    if (stream === undefined) return
    this.#stream = undefined
    this.#texts = []
    this.#reservedBytes = 0
    this.write(stream, texts, reservedBytes)
  }
}
