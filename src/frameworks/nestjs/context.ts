import { BaseRpcContext } from '@nestjs/microservices'
import type { MessageHeaders } from '../../messaging/headers.js'
import type { MessageContext, Sender } from '../../messaging/messaging.js'

type Metadata = Record<string, string> | undefined

/** What `@Ctx()` gives a handler. */
export class SkeinContext extends BaseRpcContext<[MessageContext, string, Metadata]> {
  getPattern(): string {
    return this.args[1]
  }

  /** The node of the client. */
  getSender(): Sender {
    return this.args[0].from
  }

  /** As the interceptors of the two nodes have left them. */
  getHeaders(): MessageHeaders {
    return this.args[0].headers
  }

  /** What the dispatch hook of the client has attached. */
  getMetadata(): Metadata {
    return this.args[2]
  }

  /** Of a call: aborted when its client has unsubscribed, or is gone. */
  getSignal(): AbortSignal {
    return this.args[0].signal
  }
}
