/** The other end of a control socket: one connection for each question, or one that stays for a watched view. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { Closed } from '../../cluster/events/events.js'
import type { ClusterState } from '../../core/model/model.js'
import { CONTROL_LIMITS } from './limits.js'
import { LineReader } from './line-reader.js'
import {
  CONTROL_VERSION,
  type ControlAnswer,
  type ControlCommand,
  type ControlReply,
  type Happened,
  type RecordedBeats,
} from './protocol.js'
import { endpointOf } from './socket-file.js'

/** The agent was reached and refused, or could not be reached: then `code` is the system's, or `ERR_NO_ANSWER`. */
export class ControlFailure extends Error {
  readonly code: string

  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}

const ID = 1
/** Node closes at once what it has no descriptor to accept with. */
const HUNG_UP =
  'it has closed the connection: it has just ended, or is out of file descriptors, which its log tells'

/** Rejects with `ControlFailure`. */
export async function ask(
  path: string,
  command: ControlCommand,
  timeoutMs: number = CONTROL_LIMITS.answerTimeoutMs,
): Promise<ControlAnswer> {
  for await (const answer of answers(connect(endpointOf(path)), command, timeoutMs)) return answer
  throw new ControlFailure('ERR_NO_ANSWER', HUNG_UP)
}

export interface Watched {
  /** Where it has changed since the last item; in the first one always. */
  readonly state?: ClusterState
  readonly happened?: Happened
  /** The last item: how the node has ended, unless it was killed. */
  readonly closed?: Closed
}

/**
 * The cluster's view now and after every change, the newest only, and all that happens, until the node has ended.
 * Rejects with `ControlFailure`, also when `signal` fires.
 */
export async function* follow(path: string, signal?: AbortSignal): AsyncGenerator<Watched, void> {
  const socket = connect({ path: endpointOf(path), ...(signal === undefined ? {} : { signal }) })
  yield* answers(socket, { cmd: 'watch', events: true }, CONTROL_LIMITS.answerTimeoutMs)
}

/**
 * The beats that arrive at the node, in batches, until the node has ended; then how it did, unless it was killed. Ends with the reader.
 * Rejects with `ControlFailure`, also when `signal` fires.
 */
export async function* record(
  path: string,
  signal?: AbortSignal,
): AsyncGenerator<RecordedBeats | Closed, void> {
  const socket = connect({ path: endpointOf(path), ...(signal === undefined ? {} : { signal }) })
  const recorded = answers(socket, { cmd: 'record' }, CONTROL_LIMITS.answerTimeoutMs)
  for await (const { beats, closed } of recorded) yield (beats ?? closed)!
}

/** What comes back on one connection, which ends with the reader. The first answer must come in time. */
async function* answers(
  socket: Socket,
  command: ControlCommand | { readonly cmd: 'watch' | 'record'; readonly events?: boolean },
  timeoutMs: number,
): AsyncGenerator<ControlAnswer, void> {
  const lines = new LineReader(CONTROL_LIMITS.replyBytesMax)
  const timer = setTimeout(() => {
    const why = `no answer within ${timeoutMs} ms; its JavaScript loop may be blocked`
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
        yield read(line)
      }
      if (lines.isTooLong)
        throw new ControlFailure('ERR_REPLY_TOO_LONG', 'the answer is longer than any agent gives')
    }
  } catch (error) {
    if (error instanceof ControlFailure) throw error
    const { code = 'ERR_UNKNOWN', message } = error as NodeJS.ErrnoException
    if (!hasAnswered && (code === 'EPIPE' || code === 'ECONNRESET'))
      throw new ControlFailure('ERR_NO_ANSWER', HUNG_UP)
    throw new ControlFailure(code, message)
  } finally {
    clearTimeout(timer)
    socket.destroy()
  }
}

const CONTROL_CHARACTERS = /\p{Cc}/gu

/** What members say of themselves comes from anywhere, and may end up on a terminal that obeys it. */
export function printable(_key: string, value: unknown): unknown {
  return typeof value === 'string' ? value.replace(CONTROL_CHARACTERS, '\ufffd') : value
}

function read(line: string): ControlAnswer {
  const reply = JSON.parse(line, printable) as ControlReply
  if (!reply.ok) throw new ControlFailure(reply.code, reply.message)
  return reply
}
