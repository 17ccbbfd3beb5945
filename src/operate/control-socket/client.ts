/** The control socket client. It opens one connection per request or subscription. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { Closed } from '../../cluster/events/events.js'
import type { ClusterState } from '../../membership/model/model.js'
import { CONTROL_LIMITS } from './limits.js'
import { LineReader } from './line-reader.js'
import {
  CONTROL_VERSION,
  type ControlAnswer,
  type ControlCommand,
  type ControlReply,
  type RecordedBeats,
  type WatchedEvents,
} from './protocol.js'
import { endpointOf } from './socket-file.js'

/** `code` is the node's error code if it refused, and otherwise a system code or `ERR_NO_ANSWER`. */
export class ControlFailure extends Error {
  readonly code: string

  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}

const ID = 1
/** Node.js closes incoming connections at once when it is out of file descriptors. */
const HUNG_UP = 'it closed the connection; it has just stopped, or is out of file descriptors (see its log)'

/** Rejects with `ControlFailure`. */
export async function ask(
  path: string,
  command: ControlCommand,
  timeoutMs: number = CONTROL_LIMITS[command.cmd === 'entities' ? 'entityTimeoutMs' : 'answerTimeoutMs'],
): Promise<ControlAnswer> {
  for await (const answer of answers(connect(endpointOf(path)), command, timeoutMs)) return answer
  throw new ControlFailure('ERR_NO_ANSWER', HUNG_UP)
}

export interface Watched {
  /** Present in the first item, and whenever the state has changed. */
  readonly state?: ClusterState
  readonly happened?: WatchedEvents
  /** The close reason, in the last item. A killed node sends none. */
  readonly closed?: Closed
}

/**
 * Yields the latest state and the events until the node stops. A slow reader can miss events. Rejects with
 * `ControlFailure`, also if `signal` aborts.
 */
export async function* follow(path: string, signal?: AbortSignal): AsyncGenerator<Watched, void> {
  const socket = connect({ path: endpointOf(path), ...(signal === undefined ? {} : { signal }) })
  yield* answers(socket, { cmd: 'watch', events: true }, CONTROL_LIMITS.answerTimeoutMs)
}

/**
 * Yields batches of the heartbeats that the node receives, and finally its close reason. Rejects with
 * `ControlFailure`, also if `signal` aborts.
 */
export async function* record(
  path: string,
  signal?: AbortSignal,
): AsyncGenerator<RecordedBeats | Closed, void> {
  const socket = connect({ path: endpointOf(path), ...(signal === undefined ? {} : { signal }) })
  const recorded = answers(socket, { cmd: 'record' }, CONTROL_LIMITS.answerTimeoutMs)
  for await (const { beats, closed } of recorded) yield (beats ?? closed)!
}

/** Sends a command and yields its replies. The timeout applies only to the first reply. */
async function* answers(
  socket: Socket,
  command: ControlCommand | { readonly cmd: 'watch' | 'record'; readonly events?: boolean },
  timeoutMs: number,
): AsyncGenerator<ControlAnswer, void> {
  const lines = new LineReader(CONTROL_LIMITS.replyBytesMax)
  const timer = setTimeout(() => {
    const why = `no answer within ${timeoutMs} ms; its event loop may be blocked`
    socket.destroy(new ControlFailure('ERR_NO_ANSWER', why))
  }, timeoutMs)
  let hasAnswered = false
  try {
    await once(socket, 'connect')
    socket.write(`${JSON.stringify({ v: CONTROL_VERSION, id: ID, ...command })}\n`)
    for await (const chunk of socket) {
      lines.push(chunk as Buffer)
      for (let line = lines.next(); line !== undefined; line = lines.next()) {
        clearTimeout(timer)
        hasAnswered = true
        yield read(line, command.cmd === 'entities')
      }
      if (lines.isTooLong) throw new ControlFailure('ERR_REPLY_TOO_LONG', 'the reply exceeds the size limit')
    }
  } catch (error) {
    if (error instanceof ControlFailure) throw error
    const { code = 'ERR_UNKNOWN', message } = error as NodeJS.ErrnoException
    // macOS reports ENOTCONN if the peer closes during a write.
    if (!hasAnswered && ['EPIPE', 'ECONNRESET', 'ENOTCONN'].includes(code))
      throw new ControlFailure('ERR_NO_ANSWER', HUNG_UP)
    throw new ControlFailure(code, message)
  } finally {
    clearTimeout(timer)
    socket.destroy()
  }
}

const CONTROL_CHARACTERS = /\p{Cc}/gu

/** A JSON reviver that replaces control characters, so that member data cannot inject terminal sequences. */
export function printable(_key: string, value: unknown): unknown {
  return typeof value === 'string' ? value.replace(CONTROL_CHARACTERS, '\ufffd') : value
}

/** With `isExact`, the caller escapes what it prints. */
function read(line: string, isExact: boolean): ControlAnswer {
  const reply = JSON.parse(line, isExact ? undefined : printable) as ControlReply
  if (!reply.ok && isExact) return read(line, false)
  if (!reply.ok) throw new ControlFailure(reply.code, reply.message)
  return reply
}
