/**
 * What clients and servers say, all of it JSON. A call is one request, which stays open while its handler gives values: so routers
 * count it, a node that leaves waits for it, and either end learns when the other is gone. Its last packet is the answer; the
 * packets before that are messages. An event is a request that is answered as soon as it has arrived.
 */

/** The number of the call in its client's process, and the packet of NestJS. */
export type CallFrame = readonly [call: number, packet: unknown]
/** A packet of a call that is not its last; they count from 0. */
export type ValueFrame = readonly [call: number, index: number, packet: unknown]
/** The answer: how many packets went before it, and the last one. */
export type EndFrame = readonly [count: number, packet: unknown]

export const VALUES_TOPIC = 'nestjs-values'

/** Also the key under which its instances are registered. */
export function callsTopic(service: string): string {
  return `nestjs/${service}`
}

export function eventsTopic(service: string): string {
  return `nestjs-events/${service}`
}

/** For the numbers of calls that have failed at their client, while it could not reach their server. */
export function failuresTopic(service: string): string {
  return `nestjs-failures/${service}`
}

export function encodeFrame(frame: unknown): Buffer {
  return Buffer.from(JSON.stringify(frame))
}

export function decodeFrame<T>(bytes: Uint8Array): T {
  return JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()) as T
}
