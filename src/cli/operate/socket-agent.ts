/** Runs control commands through a local node's control socket. */
import type { Closed } from '../../cluster/events/events.js'
import { ask, ControlFailure, follow, type Watched } from '../../operate/control-socket/client.js'
import type { AgentIdentity, ControlAnswer, ControlCommand } from '../../operate/control-socket/protocol.js'
import type { AgentClient } from './agent-client.js'
import { NoAgent, OperatorError } from './operator-error.js'

export class SocketAgent implements AgentClient {
  /** `place` is the socket path. `who` is undefined if the node did not answer. */
  constructor(
    readonly place: string,
    readonly who: AgentIdentity | undefined,
  ) {}

  async ask(command: ControlCommand): Promise<ControlAnswer> {
    try {
      return await ask(this.place, command)
    } catch (error) {
      throw operatorError(this.place, error)
    }
  }

  async *follow(signal?: AbortSignal): AsyncGenerator<Watched, void> {
    try {
      let closedEvent: unknown
      for await (const watched of follow(this.place, signal)) {
        yield watched
        if (watched.closed !== undefined) return
        closedEvent ??= watched.happened?.events.find(({ type }) => type === 'closed')
      }
      // An application that exits when its node closes sends the event, but no final reply.
      if (closedEvent !== undefined) yield { closed: closedEvent as Closed }
    } catch (error) {
      throw operatorError(this.place, error)
    }
  }
}

/** Converts a socket failure to an actionable error. */
export function operatorError(path: string, error: unknown): unknown {
  if (!(error instanceof ControlFailure)) return error
  switch (error.code) {
    case 'EACCES':
    case 'EPERM':
      return new NoAgent(`permission denied for ${path}. Run this as the user of the agent, or use --url`)
    case 'ECONNREFUSED':
    case 'ENOENT':
    case 'ENOTSOCK':
      return new NoAgent(
        `nothing is listening at ${path}: the agent has stopped, or this is not a control socket. To use a management server, pass --url`,
      )
    case 'ERR_NO_ANSWER':
      return new NoAgent(`the agent at ${path} does not answer: ${error.message}`)
    default:
      return new OperatorError(error.message, error.code)
  }
}
