/** The `StartOrder` of each sender to one handler. The limits of running handlers bound what waits here. */
import type { Uid } from '../../base/address.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import { expectsResponse } from '../message-context.js'
import type { MessageContext } from '../types.js'
import { StartOrder } from './start-order.js'

export class SenderOrder<Context extends MessageContext> {
  /** Has an entry only while calls of that sender wait. */
  readonly bySender = new Map<Uid, StartOrder>()

  constructor(private readonly handler: (value: unknown, context: Context) => unknown) {}

  /** Calls the handler with the awaited value, after the earlier calls of its sender. */
  start(value: unknown, context: Context): unknown {
    const { uid } = context.from
    const known = this.bySender.get(uid)
    if (known === undefined && !(value instanceof Promise)) return this.handler(value, context)
    const order = known ?? new StartOrder()
    this.bySender.set(uid, order)
    const forgetIfIdle = () => {
      if (order.waiting === 0 && this.bySender.get(uid) === order) this.bySender.delete(uid)
    }
    const awaited = value instanceof Promise && expectsResponse(context) ? untilAbort(value, context) : value
    const result = order.add(awaited, 0, (late) => {
      forgetIfIdle()
      return this.handler(late, context)
    })
    result.catch(forgetIfIdle)
    return result
  }
}

/** A request whose caller has given up must not keep later ones waiting for its schema. */
function untilAbort(value: Promise<unknown>, { signal }: MessageContext): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const giveUp = () => reject(signal.reason)
    whenAborted(signal, giveUp)
    value.then(resolve, reject).finally(() => forgetAbort(signal, giveUp))
  })
}
