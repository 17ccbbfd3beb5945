/**
 * Tells a sender's routers that a one-way message has found no handler. They then query until there is one, so
 * that no message is spent on a probe.
 */
import type { Uid } from '../../base/address.js'
import type { Lane } from '../../transport/data/lane.js'
import type { DataLane } from '../../transport/transport.js'
import { DataKind } from '../../wire/data-frame.js'
import { decodeFlowFrame, encodeFlowFrame } from '../flow/frames.js'
import type { Sender, Topic } from '../types.js'

/** In each period, a peer is told once about each of this many topics. */
const PERIOD_MS = 1000
const TOPICS_MAX = 64
/** A frame is omitted while this many await an ack. The next message or query makes up for it. */
const UNACKED_FRAMES_MAX = 4096

interface ReportLink {
  readonly sender: Sender
  readonly association: { readonly ended: unknown }
  readonly endpoint: { readonly plane: { readonly isClosing: boolean; nowMs(): number } }
  lane(name: DataLane): Lane<Topic>
  queued(lane: Lane<Topic>): void
}

export class HandlerReports {
  /** Set on nodes that have routers. Others neither send nor read reports. */
  listener: ((uid: Uid, topic: string, hasHandler: boolean) => void) | undefined
  private readonly told = new WeakMap<
    ReportLink,
    { readonly untilMs: number; readonly topics: Set<string> }
  >()

  constructor(private readonly hasHandler: (topic: string) => boolean) {}

  onUnhandled(link: ReportLink, topic: string): void {
    if (this.listener === undefined) return
    const nowMs = link.endpoint.plane.nowMs()
    let told = this.told.get(link)
    if (told === undefined || nowMs >= told.untilMs) {
      told = { untilMs: nowMs + PERIOD_MS, topics: new Set() }
      this.told.set(link, told)
    }
    if (told.topics.has(topic) || told.topics.size >= TOPICS_MAX) return
    told.topics.add(topic)
    write(link, DataKind.handlerReport, topic, [0])
  }

  onFrame(link: ReportLink, kind: number, body: Uint8Array): void {
    const isQuery = kind === DataKind.handlerQuery
    const frame = decodeFlowFrame(body, isQuery ? 0 : 1)
    if (frame === undefined || this.listener === undefined) return
    if (isQuery) write(link, DataKind.handlerReport, frame.key, [Number(this.hasHandler(frame.key))])
    else this.listener(link.sender.uid, frame.key, frame.numbers[0] === 1)
  }
}

/** Asks a peer for a report. Returns false if it cannot be asked. */
export function queryHandler(link: ReportLink | undefined, topic: string): boolean {
  return link !== undefined && write(link, DataKind.handlerQuery, topic, [])
}

function write(link: ReportLink, kind: DataKind, topic: string, numbers: readonly number[]): boolean {
  const { association, endpoint } = link
  if (association.ended !== undefined || endpoint.plane.isClosing) return false
  const lane = link.lane('ordinary')
  if (lane.outbox.unackedFrames < UNACKED_FRAMES_MAX) {
    const body = encodeFlowFrame(topic, numbers)
    lane.outbox.append(kind, 0, 0, 0, body)
    link.queued(lane)
  }
  return true
}
