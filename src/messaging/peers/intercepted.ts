/** Passes outgoing messages, requests and streams through the interceptors. */

import { bytesFor, bytesOfText, isBytes, type Payload } from '../bytes.js'
import { type InternalRequestOptions, IS_ONE_WAY, replaceHeaders } from '../call-options.js'
import { callOf } from '../dispatch/interceptors.js'
import { subjectOf } from '../dispatch/subject.js'
import type { Link } from '../ports.js'
import type { OutboundRequests } from '../requests/outbound-requests.js'
import type { OpenOptions } from '../streams/stream.js'
import type { MessageStream, SendOptions } from '../types.js'

/** A link with the operations at the inner end of the interceptor chain. */
interface InterceptedLink extends Link {
  readonly requests: OutboundRequests
  sendNow(topic: string, payload: Payload, options: SendOptions): boolean
  streamNow(topic: string, source: AsyncIterable<Payload> | undefined, options: OpenOptions): MessageStream
}

export function interceptSend(
  link: InterceptedLink,
  topic: string,
  payload: Payload,
  options: SendOptions | undefined,
): boolean {
  const { endpoint } = link
  const call = callOf('out', 'message', subjectOf(topic, payload), link.sender, options?.headers)
  // An interceptor may call `next()` after the caller has changed its options.
  const own = replaceHeaders(options, undefined)
  return endpoint.topics.interceptors.send(
    call,
    bytesFor(topic, payload),
    (bytes) => link.sendNow(topic, bytes, replaceHeaders(own, call.headers)),
    (error) => endpoint.interceptorFailed(error, topic),
  )
}

export function interceptRequest(
  link: InterceptedLink,
  topic: string,
  payload: Payload,
  options: InternalRequestOptions | undefined,
): Promise<Uint8Array> {
  try {
    const kind = options?.[IS_ONE_WAY] === true ? 'message' : 'request'
    const call = callOf('out', kind, subjectOf(topic, payload), link.sender, options?.headers)
    const own = replaceHeaders(options, undefined)
    let asked: Promise<Uint8Array> | undefined
    const given = typeof payload === 'string' ? payload : bytesFor(topic, payload)
    const result = link.endpoint.topics.interceptors.request(call, given, (kept) => {
      asked = link.requests.ask(topic, kept, replaceHeaders(own, call.headers))
      return asked
    })
    if (asked !== undefined && result === asked) return asked
    return Promise.resolve(result).then((answer) =>
      isBytes(answer)
        ? answer
        : kind === 'message'
          ? new Uint8Array(0)
          : bytesOfText(answer, `the response that an interceptor returned for ${JSON.stringify(topic)}`),
    )
  } catch (error) {
    return Promise.reject(error)
  }
}

export function interceptStream(
  link: InterceptedLink,
  topic: string,
  source: AsyncIterable<Payload> | undefined,
  options: OpenOptions | undefined,
): MessageStream {
  const { endpoint } = link
  const call = callOf('out', 'stream', { topic }, link.sender, options?.headers)
  return endpoint.topics.interceptors.stream(
    call,
    () => link.streamNow(topic, source, { ...options, headers: call.headers }),
    (error) => endpoint.interceptorFailed(error, topic),
  )
}
