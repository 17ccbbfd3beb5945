/** Makes the one call of `skein call`, and prints its responses. */
import { isSkeinError, SkeinError } from '../../base/errors.js'
import type { Codec } from '../../messaging/codecs/codec.js'
import { message } from '../../messaging/codecs/message-type.js'
import type { MessageTransport } from '../../messaging/message-transport.js'
import { stdoutFlushed } from '../stdout.js'
import { type Encoding, lineOf } from './encodings.js'

export interface Call {
  readonly address: string
  readonly topic: string
  readonly encoding: Encoding
  readonly headers: Readonly<Record<string, string>>
  readonly timeoutMs: number | undefined
  /** The stream carries plain bytes, instead of the values of a message type. */
  readonly isRaw: boolean
  readonly signal: AbortSignal
  abort(error: SkeinError): void
  print(line: string): void
}

type Values = AsyncIterable<Uint8Array> | readonly Uint8Array[]

const BYTES: Codec<Uint8Array> = { name: 'bytes', encode: (bytes) => bytes, decode: (bytes) => bytes }

/** Opens a stream instead if the topic has no request handler. The refused request has had no effect. */
export async function request(transport: MessageTransport, call: Call, value: Uint8Array): Promise<void> {
  const { address, topic, headers, timeoutMs } = call
  try {
    call.print(lineOf(await transport.request(address, topic, value, { headers, timeoutMs }), call.encoding))
  } catch (error) {
    if (!isSkeinError(error, 'ERR_SKEIN_NO_HANDLER') || error.maybeHandled !== false) throw error
    await stream(transport, call, [value]).catch((next: unknown) => {
      throw isSkeinError(next, 'ERR_SKEIN_NO_HANDLER') ? error : next
    })
  }
}

export async function stream(transport: MessageTransport, call: Call, values: Values): Promise<void> {
  const { address, topic, headers, timeoutMs, signal, isRaw } = call
  const type = message(topic, { stream: 'bidi', input: BYTES, output: BYTES })
  const responses = isRaw
    ? transport.stream(address, topic, chunksOf(values), { headers, signal })
    : transport.stream(address, type, values, { headers, signal, timeoutMs })
  // Only a declared stream has a timeout of its own.
  const timer =
    isRaw && timeoutMs !== undefined ? setTimeout(call.abort, timeoutMs, timedOut(call)) : undefined
  try {
    for await (const bytes of responses) {
      call.print(lineOf(bytes, call.encoding))
      if (process.stdout.writableNeedDrain) await stdoutFlushed()
    }
  } finally {
    clearTimeout(timer)
  }
}

async function* chunksOf(values: Values): AsyncGenerator<Uint8Array> {
  yield* values
}

function timedOut({ topic, address }: Call): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TIMEOUT',
    `stream ${JSON.stringify(topic)} with ${address} did not end in time`,
  )
}
