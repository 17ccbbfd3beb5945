/** What the tests of the straight path share: its switch, and counts of its use. */
import { createHash } from 'node:crypto'
import { vi } from 'vitest'
import type { TopicTable } from '../../../src/messaging/dispatch/topics.js'
import { Messenger } from '../../../src/messaging/messenger.js'
import { PeerLink } from '../../../src/messaging/peers/peer-link.js'
import { InboundRequests } from '../../../src/messaging/requests/inbound-requests.js'
import { RoutedRequest } from '../../../src/messaging/routing/routed-request.js'
import { Outbox } from '../../../src/transport/data/outbox.js'
import { STRAIGHT_PATH } from '../../../src/transport/straight-path.js'
import { BODY_AT, KIND_AT } from '../../../src/wire/data-frame.js'

/** How often each guard has passed: for a read, a write, a routed request, and the handler of a request. */
export type Passes = Record<'read' | 'write' | 'route' | 'value', number>

export const noPasses = (): Passes => ({ read: 0, write: 0, route: 0, value: 0 })

/** Runs `body` with the straight path on or off for the nodes that it creates. `passes` counts meanwhile. */
export async function withStraightPath<T>(isOn: boolean, body: (passes: Passes) => Promise<T>): Promise<T> {
  const passes = noPasses()
  const count = <Name extends string>(prototype: Record<Name, unknown>, name: Name, guard: keyof Passes) => {
    const original = prototype[name] as (...given: unknown[]) => unknown
    return vi
      .spyOn(prototype as Record<string, typeof original>, name as string)
      .mockImplementation(function (this: unknown, ...given) {
        // The last argument of `begin` is the handler of values.
        if (guard !== 'value' || given.at(-1) !== undefined) passes[guard] += 1
        return original.apply(this, given)
      })
  }
  const spies = [
    count(PeerLink.prototype, 'onStraightCall', 'read'),
    count(Outbox.prototype, 'retain', 'write'),
    count(RoutedRequest.prototype, 'completeStraight', 'route'),
    count(InboundRequests.prototype as never, 'begin', 'value'),
  ]
  const wasOn = STRAIGHT_PATH.isOn
  STRAIGHT_PATH.isOn = isOn
  try {
    return await body(passes)
  } finally {
    STRAIGHT_PATH.isOn = wasOn
    for (const spy of spies) spy.mockRestore()
  }
}

/** The public messaging API of an endpoint. */
export class TestMessenger<To> extends Messenger<To> {
  constructor(topics: TopicTable, resolve: (to: To) => PeerLink) {
    super()
    this.setLinkLookup(topics, resolve)
  }
}

export interface WireFrame {
  readonly kind: number
  readonly bytes: Buffer
}

/** Splits a stream into its complete frames. */
export function framesOf(stream: Buffer): WireFrame[] {
  const frames: WireFrame[] = []
  for (let at = 0, end = 0; at + BODY_AT <= stream.length; at = end) {
    end = at + 4 + stream.readUInt32LE(at)
    if (end > stream.length || end < at + BODY_AT) break
    frames.push({ kind: stream[at + KIND_AT]!, bytes: stream.subarray(at, end) })
  }
  return frames
}

/** A short form of a result that keeps all that an application could tell apart. */
export function summary(value: unknown): unknown {
  if (value instanceof Uint8Array) return `${value.length} bytes ${digest(value)}`
  if (value instanceof Error) return summary({ ...value, name: value.name, message: value.message })
  if (typeof value === 'string' && value.length > 400) return `${value.length} characters ${digest(value)}`
  if (Array.isArray(value)) return value.map(summary)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, summary(field)]))
}

function digest(data: Uint8Array | string): string {
  return createHash('sha256').update(data).digest('hex').slice(0, 12)
}
