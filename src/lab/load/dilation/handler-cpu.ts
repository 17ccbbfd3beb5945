/**
 * Compares the CPU time of each request with its caller's timeout, because dilation stretches only the timeout.
 * Like `node-cpu.ts`, it wraps methods, so that production nodes need no instrumentation.
 */
import { isThenable } from '../../../messaging/bytes.js'
import { isApplicationTopic, TopicTable } from '../../../messaging/dispatch/topics.js'
import { deadlineOf, InboundContext } from '../../../messaging/message-context.js'
import type { Handler, MessageContext } from '../../../messaging/types.js'
import { decodeTimeout, UNTIMED } from '../../../wire/data-frame.js'
import { messageTypeOf } from '../message-meter.js'
import { type CpuAccounts, HandlerCall } from './cpu-accounts.js'
import type { FindingsLog } from './findings-log.js'

/** Must be called before the first node starts, and only once in a process. */
export function trackHandlerCpu(accounts: CpuAccounts, findings: FindingsLog): void {
  const wrapped = TopicTable.prototype['wrapped']
  TopicTable.prototype['wrapped'] = function (topic, handler) {
    const inner = wrapped.call(this, topic, handler)
    return isApplicationTopic(topic) ? measured(inner, accounts, findings) : inner
  }
  // The straight path would call a typed handler without that wrapper.
  const wrap = TopicTable.prototype['wrap']
  TopicTable.prototype['wrap'] = function (topic) {
    wrap.call(this, topic)
    topic.values = undefined
  }
}

/** The whole timeout of a request. Its remaining time would include the wait behind other nodes. */
function timeoutOf(context: MessageContext): number {
  if (context instanceof InboundContext && context.timeoutCode !== UNTIMED)
    return decodeTimeout(context.timeoutCode)
  // A delegated `requestAll` has only a deadline.
  return Math.ceil(deadlineOf(context) - performance.now())
}

function measured(handler: Handler, accounts: CpuAccounts, findings: FindingsLog): Handler {
  return (bytes, context) => {
    const { current: account, call: outer } = accounts
    const call = new HandlerCall(messageTypeOf(context.topic, bytes))
    const timeoutMs = timeoutOf(context)
    // In real time, the backlog lets the event loop turn between slow handlers.
    accounts.startTask(account, call)
    const { behindMs } = accounts
    const finish = (): void => {
      call.isFinished = true
      if (Number.isFinite(timeoutMs)) findings.handled(call, timeoutMs, behindMs)
    }
    let promise: Promise<unknown> | undefined
    try {
      const result = handler(bytes, context)
      // Adopt it once, because the `then` of a query builder runs its query each time.
      if (isThenable(result)) promise = Promise.resolve(result)
      return (promise ?? result) as ReturnType<Handler>
    } finally {
      accounts.enter(account, outer)
      if (promise === undefined) finish()
      else promise.then(finish, finish)
    }
  }
}
