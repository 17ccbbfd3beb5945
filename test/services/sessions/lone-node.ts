/** One node's sessions in virtual time. The test supplies the frames of all peers. */
import { onTestFinished, vi } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import type { Handler, Sender } from '../../../src/messaging/messaging.js'
import { writeEntry } from '../../../src/services/sessions/entries.js'
import {
  type Ack,
  ackFrame,
  BATCH_HEAD_BYTES,
  type BatchHead,
  type Frame,
  readFrame,
  welcomeFrame,
  writeBatchHead,
} from '../../../src/services/sessions/frames.js'
import { SESSION_LIMITS } from '../../../src/services/sessions/limits.js'
import type { SessionOptions } from '../../../src/services/sessions/options.js'
import type { SessionPorts } from '../../../src/services/sessions/ports.js'
import { Sessions } from '../../../src/services/sessions/sessions.js'
import { MemoryStorage } from './world.js'

export const SESSION = '00000000000000aa'

export const senderOf = (nodeId: string, incarnation = 1): Sender => ({
  nodeId,
  uid: `${nodeId}${incarnation}`,
  address: { host: nodeId, port: 1 },
})

/** Overrides limits for the current test. */
export function limitTo(limits: Partial<Record<keyof typeof SESSION_LIMITS, number>>): void {
  const before = { ...SESSION_LIMITS }
  Object.assign(SESSION_LIMITS, limits)
  onTestFinished(() => void Object.assign(SESSION_LIMITS, before))
}

export function ackOf(fields: Partial<Ack>): Ack {
  return {
    session: SESSION,
    epoch: 1,
    handled: 0,
    arrived: 0,
    transmission: 0,
    refused: [0, 0],
    ranges: [],
    ...fields,
  }
}

/** A message for each letter of `topics`, whose one byte is its number. */
export function batchOf(first: number, topics: string, head: Partial<BatchHead> = {}): Buffer {
  const frame = Buffer.alloc(BATCH_HEAD_BYTES + 7 * topics.length)
  writeBatchHead(frame, 0, {
    session: SESSION,
    epoch: 1,
    base: 1,
    first,
    count: topics.length,
    transmission: 1,
    ...head,
  })
  let at = BATCH_HEAD_BYTES
  for (const [place, topic] of [...topics].entries())
    at = writeEntry(frame, at, Buffer.from(topic), Uint8Array.of(first + place))
  return frame
}

export function loneNode({ storage = new MemoryStorage(), rejoins = false } = {}) {
  const clock = new VirtualClock()
  const members = new Map(['b', 'c'].map((nodeId) => [nodeId, senderOf(nodeId)]))
  const handlers = new Map<string, Handler>()
  const frames: (Frame & { readonly to: string })[] = []
  const ports = {
    clock,
    rejoins,
    chosenNodeId: () => undefined,
    random: createRandom(1),
    logger: { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() },
    defer: (run) => void clock.schedule(0, run),
    send: (to, frame) => frames.push({ ...readFrame(new Uint8Array(frame))!, to }) > 0,
    topicOf: (name) => ({ handler: handlers.get(name) }),
    memberOf: (nodeId) => members.get(nodeId),
    isMember: (uid) => [...members.values()].some((member) => member.uid === uid),
    isFenced: vi.fn(() => false),
    notHandled: vi.fn(),
    handlerFailed: vi.fn(),
    undelivered: vi.fn(),
    watch: vi.fn(),
  } satisfies SessionPorts
  const sessions = new Sessions(ports, storage, 100_000)
  /** Takes the frames sent since the last call. */
  const takeSent = () => frames.splice(0)
  const hear = (frame: Buffer, from = senderOf('b')) => {
    sessions.onFrame(from, frame)
    // Overwrite the borrowed bytes.
    frame.fill(0xdb)
    return takeSent()
  }
  const runFor = (ms: number) => {
    clock.runFor(ms)
    return takeSent()
  }
  return { clock, members, handlers, ports, sessions, storage, takeSent, hear, runFor }
}

/** Welcomed by `b`. */
export async function opened(options: SessionOptions = {}) {
  const node = loneNode()
  const session = await node.sessions.open('b', options)
  node.hear(welcomeFrame(session.id, 1, 0))
  /** Sends in a separate turn. The entry has six bytes of overhead. */
  const send = (length = 4) => {
    const hasRoom = session.send('t', new Uint8Array(length))
    node.clock.runFor(0)
    return hasRoom
  }
  const acknowledge = (handled: number) =>
    node.hear(ackFrame(ackOf({ session: session.id, handled, arrived: handled })))
  return { ...node, session, send, acknowledge, disk: node.storage.sessions }
}
