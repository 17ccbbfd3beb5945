/** The option `stream` of `message()`, and the errors that explain its use. */
import { SkeinError } from '../../base/errors.js'
import { InvalidOptionError, redacted } from '../../base/options/invalid-option.js'

/** `server`: one request and many responses. `bidi`: many values in both directions. */
export type StreamKind = 'server' | 'bidi'

/** No value has this type. The compiler prints the advice in its error. */
export interface Refused<_Advice extends string> {
  readonly '~refused': never
}

const KINDS =
  "'server' for one request and many responses, or 'bidi' for a stream in both directions. For client streaming, use 'bidi' and yield one response"

/** The names that other RPC libraries give to this option, such as `responseStream` and `kind`. */
const OTHER_NAMES = /stream|bidi|duplex|^(kind|type|mode|method(kind|type))$/i

/** Throws `ERR_SKEIN_INVALID_OPTION` for an unknown kind, or for another library's name of the option. */
export function streamKindOf(options: unknown): StreamKind | undefined {
  if (typeof options !== 'object' || options === null) return undefined
  for (const [name, value] of Object.entries(options))
    if (name !== 'stream' && OTHER_NAMES.test(name))
      throw new InvalidOptionError(
        name,
        redacted(value),
        `stream (no option has this name). Set it to ${KINDS}`,
      )
  const { stream } = options as { readonly stream?: unknown }
  if (stream === undefined || stream === 'server' || stream === 'bidi') return stream
  throw new InvalidOptionError('stream', stream, `${KINDS}. Omit it for one request and one response`)
}

/** Builds the error for a declared stream in a call that takes single messages. */
export function onlyForStreams(topic: string, kind: string): SkeinError {
  const input = kind === 'server' ? 'request' : 'values'
  const error = new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `${JSON.stringify(topic)} is declared with stream: '${kind}'. Call it with stream(type, ${input}) and read the result with for await, or handle it with handleStream(type, async function* (${input}) { … })`,
  )
  return Object.assign(error, { topic, maybeHandled: false })
}
