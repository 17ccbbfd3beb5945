/** The interface through which commands reach a node, over the control socket or HTTP. */
import type { Watched } from '../../operate/control-socket/client.js'
import type { AgentIdentity, ControlAnswer, ControlCommand } from '../../operate/control-socket/protocol.js'

/** All methods reject with `OperatorError`. */
export interface AgentClient {
  /** The socket path or URL, for messages. */
  readonly place: string
  /** The node's identity, if the lookup fetched it. */
  readonly who?: AgentIdentity | undefined
  ask(command: ControlCommand): Promise<ControlAnswer>
  /** Yields the current state, then changes and events until the node stops. Rejects if `signal` aborts. */
  follow(signal?: AbortSignal): AsyncGenerator<Watched, void>
}
