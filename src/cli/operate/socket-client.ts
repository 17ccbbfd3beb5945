/** Reaches a local node through its control socket, and converts failures to actionable errors. */
import type { ClientRequest, IncomingMessage, RequestOptions } from 'node:http'
import type { AgentIdentity } from '../../operate/control-socket/commands.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import { readLines } from '../../operate/control-socket/line-reader.js'
import type { RecordedBeats } from '../../operate/control-socket/recording.js'
import { endpointOf } from '../../operate/control-socket/socket-file.js'
import { JSON_LINES_SOCKET } from '../../wire/previous-release.js'
import { EXIT } from '../exit.js'
import { AgentClient, type Json, parseItem, tooLongError } from './agent-client.js'
import { NoAgent, OperatorError } from './operator-error.js'

/** An `import` of this module would run its lazy getters, which load all of `fetch`. */
const { request } = process.getBuiltinModule('node:http')

export const OLD_NODE = 'ERR_UNSUPPORTED_VERSION'
const DATA = 'data: '

export class SocketClient extends AgentClient {
  /** The socket closes when its node ends, so a watcher outlasts any blocked event loop. */
  readonly polling = { path: '/control/view', everyMs: 500, silenceMaxMs: Number.POSITIVE_INFINITY }

  constructor(readonly place: string) {
    super()
  }

  /** Sets `who`. */
  async identify(timeoutMs: number = CONTROL_LIMITS.answerTimeoutMs): Promise<this> {
    this.who = (await this.request('/control/who', undefined, { timeoutMs })) as unknown as AgentIdentity
    return this
  }

  /** Uses an event stream, so that neither process loads `ws`. */
  events(signal: AbortSignal): AsyncGenerator<Json, void> {
    return this.#stream('/events', signal)
  }

  /** Yields batches of the heartbeats that the node receives, until it stops or `signal` aborts. */
  async *record(signal: AbortSignal): AsyncGenerator<RecordedBeats, void> {
    for await (const item of this.#stream('/control/record', signal))
      if ('events' in item) yield item as unknown as RecordedBeats
  }

  /** The timeout applies only to the head of the response. */
  async *#stream(path: string, signal: AbortSignal): AsyncGenerator<Json, void> {
    const stop = new AbortController()
    const timer = setTimeout(() => stop.abort(), CONTROL_LIMITS.answerTimeoutMs)
    signal.addEventListener('abort', () => stop.abort(), { signal: stop.signal })
    const tooLong = () => this.connectionError(tooLongError())
    let response: IncomingMessage | undefined
    try {
      response = await this.send(path, undefined, stop.signal, 'text/event-stream')
      clearTimeout(timer)
      if (response.statusCode !== 200) await this.read(response)
      for await (const bytes of readLines(response, CONTROL_LIMITS.replyBytesMax, tooLong)) {
        const line = bytes.toString()
        if (line.startsWith(DATA)) yield parseItem(line.slice(DATA.length))
      }
    } catch (error) {
      if (error instanceof OperatorError) throw error
      // A process that exits cuts its response short.
      if (response !== undefined || signal.aborted) return
      throw stop.signal.aborted
        ? this.timeoutError(CONTROL_LIMITS.answerTimeoutMs)
        : this.connectionError(error as Error)
    } finally {
      clearTimeout(timer)
      stop.abort()
    }
  }

  protected open(path: string, options: RequestOptions): ClientRequest {
    return request({ ...options, socketPath: endpointOf(this.place), path, agent: false })
  }

  protected connectionError(error: NodeJS.ErrnoException & { rawPacket?: Buffer }): OperatorError {
    const { place } = this
    if (error.rawPacket?.includes(JSON_LINES_SOCKET.reply)) {
      const why = `the agent at ${place} runs skein ${JSON_LINES_SOCKET.releases}, whose control socket this command cannot use. Pass --url with its management server, or use the skein command of its release`
      return new OperatorError(why, OLD_NODE, EXIT.notBegun)
    }
    switch (error.code) {
      case 'EACCES':
      case 'EPERM':
        return new NoAgent(`permission denied for ${place}. Run this as the user of the agent, or use --url`)
      case 'ECONNREFUSED':
      case 'ENOENT':
      case 'ENOTSOCK':
        return new NoAgent(
          `nothing is listening at ${place}: the agent has stopped, or this is not a control socket. To use a management server, pass --url`,
        )
      // Node.js closes incoming connections at once when it is out of file descriptors. macOS reports ENOTCONN
      // if that happens during a write.
      case 'EPIPE':
      case 'ECONNRESET':
      case 'ENOTCONN':
        return this.#noAnswer(
          'it closed the connection; it has just stopped, or is out of file descriptors (see its log)',
        )
      default:
        return new OperatorError(error.message, error.code ?? 'ERR_UNKNOWN')
    }
  }

  protected timeoutError(timeoutMs: number): NoAgent {
    return this.#noAnswer(`no answer within ${timeoutMs} ms; its event loop may be blocked`)
  }

  protected refusal({ headers }: IncomingMessage, error: OperatorError): OperatorError {
    return new OperatorError(error.message, String(headers['skein-error'] ?? error.code))
  }

  #noAnswer(why: string): NoAgent {
    return new NoAgent(`the agent at ${this.place} does not answer: ${why}`)
  }
}
