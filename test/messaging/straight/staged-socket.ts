/** Makes a simulated socket behave like one of the addon: it has a stage, gathers writes and splits reads. */
import { isAscii } from 'node:buffer'
import { afterMicrotasks } from '../../../src/time/microtasks.js'
import type { VirtualClock } from '../../../src/time/virtual-clock.js'
import {
  EVENT_IS_BATCH,
  EVENT_IS_TIMED,
  EVENT_OWES_ACK,
  postCopy,
  SHARED_STAGE,
  type StagedHandler,
  type StagedSocket,
} from '../../../src/transport/data/stage.js'
import type { LaneSocket } from '../../../src/transport/lane-socket.js'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { BODY_AT, DataKind } from '../../../src/wire/data-frame.js'
import { framesOf } from './straight-support.js'

/** The addon's bounds. */
const GATHERED_WRITE_BYTES_MAX = 8 * 1024
const SPLIT_CALLS_MAX = 4
const SPLIT_BYTES_MAX = 4096
const NO_BYTES = Buffer.alloc(0)

class GatheringWriter {
  isGathering = false
  private gathered = NO_BYTES
  /** Formerly gathered bytes that the socket has not taken. */
  private unsent = NO_BYTES

  constructor(private readonly inner: LaneSocket['write']) {}

  write(bytes: Uint8Array, from: number, to: number): number {
    if (this.isGathering && this.unsent.length === 0 && to - from <= GATHERED_WRITE_BYTES_MAX) {
      this.gathered = Buffer.concat([this.gathered, bytes.subarray(from, to)])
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

/** Call it before the lane gets the socket. */
export function makeStaged(socket: LaneSocket, clock: VirtualClock): void {
  const [attach, destroy] = [socket.attach.bind(socket), socket.destroy.bind(socket)]
  const writer = new GatheringWriter(socket.write.bind(socket))
  /** The deliveries of a split that have not ended. Microtasks run between them. */
  const waiting: Uint8Array[] = []
  const staged: StagedSocket = Object.assign(socket, {
    stage: SHARED_STAGE,
    write: writer.write.bind(writer),
    post(text: string | undefined, isGathered: boolean) {
      writer.isGathering ||= isGathered
      postCopy(socket, text)
    },
    sendGathered() {
      if (waiting.length > 0) return
      writer.isGathering = false
      writer.send()
    },
    destroy() {
      waiting.length = 0
      writer.send()
      destroy()
    },
  })
  socket.attach = (given) => {
    const handler = given as StagedHandler
    const deliverNext = () => {
      if (waiting.length === 0) return staged.sendGathered()
      writer.isGathering = true
      read(handler, waiting[0]!, clock, () => {
        waiting.shift()
        deliverNext()
      })
    }
    handler.onStaged(staged)
    attach({
      onData(bytes, from, to) {
        const calls = splitCalls(Buffer.from(bytes.subarray(from, to)))
        if (calls.length < 2) return read(handler, bytes.subarray(from, to), clock)
        waiting.push(...calls)
        deliverNext()
        return to - from
      },
      onWritable: () => writer.send() && handler.onWritable(),
      onEnd: (how) => handler.onEnd(how),
    })
  }
}

/** One data event. `done` runs after its microtasks. */
function read(handler: StagedHandler, data: Uint8Array, clock: VirtualClock, done?: () => void): number {
  const { words } = SHARED_STAGE
  afterMicrotasks(() => {
    if (words[EVENT_OWES_ACK] === 1) clock.schedule(DATA_LIMITS.ackDelayMs, () => handler.onAckDue())
    for (const flag of [EVENT_IS_BATCH, EVENT_OWES_ACK, EVENT_IS_TIMED]) words[flag] = 0
    done?.()
  })
  return handler.onRead(data, data.length, textOfCall(data), undefined, 0)
}

/** Returns the calls of a read, or none unless it is only a few small calls. */
function splitCalls(data: Buffer): Uint8Array[] {
  const frames = framesOf(data)
  const take = (...kinds: number[]) => (kinds.includes(frames[0]?.kind ?? -1) ? [frames.shift()!.bytes] : [])
  const calls: Uint8Array[] = []
  while (frames.length > 0) {
    const [headers, call] = [take(DataKind.headers), take(DataKind.request, DataKind.response)]
    if (call.length === 0) return []
    calls.push(new Uint8Array(Buffer.concat([...headers, ...call, ...take(DataKind.ack)])))
  }
  const isWhole = calls.reduce((sum, { length }) => sum + length, 0) === data.length
  return isWhole && calls.length <= SPLIT_CALLS_MAX && data.length <= SPLIT_BYTES_MAX ? calls : []
}

function textOfCall(data: Uint8Array): string | undefined {
  const call = framesOf(Buffer.from(data)).find(({ kind }) => kind !== DataKind.headers)
  const body = call?.bytes.subarray(BODY_AT)
  return body !== undefined && body.length > 0 && isAscii(body) ? body.toString('latin1') : undefined
}
