/**
 * The JSON wire format of the NestJS transport.
 *
 * A call is one request that stays open while its handler emits values. Routers therefore count it, a leaving
 * node waits for it, and each end notices if the other is gone. The last packet is the response; earlier
 * packets are one-way messages. An event is a request that is answered on arrival.
 */

import { readUtf8 } from '../../../base/platform/utf8.js'
import { EVENT_TOPICS } from '../../../messaging/dispatch/topic-names.js'

/** A call: its number, unique in the client's process, and the NestJS packet. */
export type CallFrame = readonly [call: number, packet: unknown]
/** A streamed value other than the last. `index` starts at 0. */
export type ValueFrame = readonly [call: number, index: number, packet: unknown]
/** The response: the number of preceding values, and the final packet. */
export type EndFrame = readonly [count: number, packet: unknown]

/** Must match the text of NestJS's own transports, because clients compare it. */
export const NO_HANDLER = 'There is no matching message handler defined in the remote service.'

/** The response to an event that no handler takes. Other events get an empty one. */
export const EVENT_UNHANDLED = 'unhandled'

export const VALUES_TOPIC = 'nestjs-values'

/** The topic for calls. It is also the registry key of the service's instances. */
export function callsTopic(service: string): string {
  return `nestjs/${service}`
}

export function eventsTopic(service: string): string {
  return EVENT_TOPICS + service
}

/** The topic on which a client reports the calls that it failed while the server was unreachable. */
export function failuresTopic(service: string): string {
  return `nestjs-failures/${service}`
}

/** Speed: adding a property to a spread copy is slow in V8. */
export function withId<T extends object>(packet: T, id: string): T & { id: string } {
  return Object.assign({}, packet, { id })
}

export function encodeFrame(frame: unknown): Buffer {
  return Buffer.from(JSON.stringify(frame))
}

/** Encodes a frame whose packet is already JSON. */
export function frameWithJson(numbers: readonly number[], packet: string): Buffer {
  return Buffer.from(`[${numbers.join()},${packet}]`)
}

export function decodeFrame<T>(bytes: Uint8Array): T {
  return JSON.parse(readUtf8(bytes, 0, bytes.length)) as T
}
