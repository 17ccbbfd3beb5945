/** Reads single key presses in raw mode, and restores the terminal mode on close. */
import { emitKeypressEvents, type Key as Pressed } from 'node:readline'
import type { Key } from './view-settings.js'

export class Keyboard {
  readonly #stream: NodeJS.ReadStream
  readonly #listener: (text: string | undefined, key: Pressed) => void

  /** `interrupt` handles Ctrl-C and `sleep` Ctrl-Z, which raise no signals in raw mode. */
  constructor(stream: NodeJS.ReadStream, on: { key(key: Key): void; interrupt(): void; sleep(): void }) {
    this.#stream = stream
    this.#listener = (text = '', { name, ctrl }) => {
      if (ctrl === true && name === 'c') on.interrupt()
      else if (ctrl === true && name === 'z') on.sleep()
      else if (ctrl !== true) on.key({ name, text })
    }
  }

  /** Does nothing unless the stream is a terminal. */
  open(): void {
    if (!this.#stream.isTTY) return
    emitKeypressEvents(this.#stream)
    this.#stream.on('keypress', this.#listener).setRawMode(true).resume()
  }

  close(): void {
    if (!this.#stream.isTTY) return
    this.#stream.off('keypress', this.#listener).setRawMode(false).pause()
  }
}
