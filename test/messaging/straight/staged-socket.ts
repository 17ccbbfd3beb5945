/** Makes a simulated socket behave like one of the addon: it has a stage, and gathers writes. */
import { isAscii } from 'node:buffer'
import { afterMicrotasks } from '../../../src/base/time/microtasks.js'
import type { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import {
  EVENT_INDEX,
  EVENT_OWES_ACK,
  EVENT_READ,
  EVENT_RESPONSES_DUE,
  EVENT_TIMED_HANDLERS,
  IDLE_MS,
  POST_ACK_BYTES,
  POST_GATHERS,
  postCopy,
  SHARED_STAGE,
  type StagedHandler,
  type StagedSocket,
} from '../../../src/transport/data/stage.js'
import type { LaneSocket } from '../../../src/transport/lane-socket.js'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { BODY_AT, DataKind } from '../../../src/wire/data-frame.js'
import { framesOf } from './straight-support.js'

/** The addon's bound. */
const GATHERED_WRITE_BYTES_MAX = 8 * 1024
const NO_BYTES = Buffer.alloc(0)

class GatheringWriter {
  /** Whether the write that is under way asks for gathering. */
  isGathering = false
  private gathered = NO_BYTES
  /** Formerly gathered bytes that the socket has not taken. */
  private unsent = NO_BYTES

  constructor(private readonly inner: LaneSocket['write']) {}

  write(bytes: Uint8Array, from: number, to: number): number {
    const isSmall = this.unsent.length === 0 && to - from <= GATHERED_WRITE_BYTES_MAX
    if (isSmall && (this.isGathering || this.gathered.length > 0)) {
      this.gathered = Buffer.concat([this.gathered, bytes.subarray(from, to)])
      if (!this.isGathering) this.send()
      return to - from
    }
    return this.send() ? this.inner(bytes, from, to) : 0
  }

  /** Returns true if nothing is left. */
  send(): boolean {
    const bytes = Buffer.concat([this.unsent, this.gathered])
    this.gathered = NO_BYTES
    this.unsent = bytes.length === 0 ? bytes : bytes.subarray(this.inner(bytes, 0, bytes.length))
    return this.unsent.length === 0
  }
}

const EVENT_WORDS = [EVENT_INDEX, EVENT_READ, EVENT_OWES_ACK, EVENT_TIMED_HANDLERS, EVENT_RESPONSES_DUE]
const { words, times } = SHARED_STAGE
/** The writers that have gathered bytes. */
const gathering = new Set<GatheringWriter>()
let lastIndex = 0
/** Ends the current data event. */
let endEvent: (() => void) | undefined

function sendGathered(): void {
  for (const writer of gathering) writer.send()
  gathering.clear()
}

/** Call it before the lane gets the socket. `nowMs` gives the time of each read. */
export function makeStaged(socket: LaneSocket, clock: VirtualClock, nowMs?: () => number): void {
  const [attach, destroy] = [socket.attach.bind(socket), socket.destroy.bind(socket)]
  const writer = new GatheringWriter(socket.write.bind(socket))
  const staged: StagedSocket = Object.assign(socket, {
    stage: SHARED_STAGE,
    index: ++lastIndex,
    write: writer.write.bind(writer),
    post(text: string | undefined, isGathered: boolean) {
      words[POST_GATHERS] = isGathered ? 1 : 0
      if (isGathered) gathering.add(writer)
      writer.isGathering = isGathered
      postCopy(socket, text)
      writer.isGathering = false
      // The addon takes any ack for the whole debt.
      if (words[POST_ACK_BYTES] !== 0 && words[EVENT_INDEX] === staged.index) words[EVENT_OWES_ACK] = 0
    },
    sendGathered,
    destroy() {
      writer.send()
      destroy()
    },
  })
  socket.attach = (given) => {
    const handler = given as StagedHandler
    handler.onStaged(staged)
    attach({
      onData: (bytes, from, to) => read(staged.index, handler, bytes.subarray(from, to), clock, nowMs?.()),
      onWritable: () => writer.send() && handler.onWritable(),
      onEnd: (how) => handler.onEnd(how),
    })
  }
}

/** One data event. It ends after its microtasks, or when the next one begins. */
function read(
  index: number,
  handler: StagedHandler,
  data: Uint8Array,
  clock: VirtualClock,
  nowMs: number | undefined,
): number {
  endEvent?.()
  const end = () => {
    if (endEvent !== end) return
    endEvent = undefined
    if (words[EVENT_OWES_ACK] === 1) clock.schedule(DATA_LIMITS.ackDelayMs, () => handler.onAckDue())
    for (const word of EVENT_WORDS) words[word] = 0
    sendGathered()
  }
  endEvent = end
  afterMicrotasks(end)
  words[EVENT_INDEX] = index
  times[IDLE_MS] = clock.nowMs()
  return handler.onRead(data, data.length, textOfLoneCall(data), nowMs)
}

function textOfLoneCall(data: Uint8Array): string | undefined {
  const frames = framesOf(Buffer.from(data))
  const calls = frames.filter(({ kind }) => kind !== DataKind.headers && kind !== DataKind.ack)
  const body = calls.length === 1 ? calls[0]!.bytes.subarray(BODY_AT) : undefined
  return body !== undefined && body.length > 0 && isAscii(body) ? body.toString('latin1') : undefined
}
