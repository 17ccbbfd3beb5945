/**
 * A codec that sends a number in place of each message. In very large runs, encoding would take a quarter of
 * the time, and a copy of each entry per node most of the memory.
 */
import type { MessageCodec } from '../../cluster/lifecycle/driver.js'
import type { Message } from '../../membership/model/messages.js'

const NUMBER_BYTES = 4

export class ReferenceCodec implements MessageCodec {
  /** Messages in flight. Lost ones stay until the run ends. */
  private readonly messages = new Map<number, Message>()
  private last = 0

  encode(message: Message): Uint8Array {
    this.last += 1
    this.messages.set(this.last, message)
    const bytes = Buffer.alloc(NUMBER_BYTES)
    bytes.writeUInt32LE(this.last)
    return bytes
  }

  decode(bytes: Uint8Array): ReturnType<MessageCodec['decode']> {
    const number = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).readUInt32LE()
    const message = this.messages.get(number)
    this.messages.delete(number)
    return message === undefined
      ? { ok: false, reason: 'malformed', detail: `message ${number} has arrived before` }
      : { ok: true, message }
  }
}
