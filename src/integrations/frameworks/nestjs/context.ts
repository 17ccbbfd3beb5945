/** The RPC context of NestJS handlers. */
import { BaseRpcContext } from '@nestjs/microservices'
import type { MessageHeaders } from '../../../messaging/headers.js'
import type { MessageContext, Sender } from '../../../messaging/messaging.js'

type Metadata = Record<string, string> | undefined

/** The object that `@Ctx()` injects into a handler. */
export class SkeinContext extends BaseRpcContext<[MessageContext, string, Metadata]> {
  getPattern(): string {
    return this.args[1]
  }

  /** Returns the client's node. */
  getSender(): Sender {
    return this.args[0].from
  }

  /** Returns the headers set by the interceptors of both nodes. */
  getHeaders(): MessageHeaders {
    return this.args[0].headers
  }

  /** Returns the metadata that the client's dispatch hook attached. */
  getMetadata(): Metadata {
    return this.args[2]
  }

  /** Returns a signal that aborts when the client of a call unsubscribes or is gone. */
  getSignal(): AbortSignal {
    return this.args[0].signal
  }
}
