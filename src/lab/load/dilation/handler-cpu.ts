/**
 * Compares the CPU time of each request with its caller's timeout, because dilation stretches only the timeout.
 * Like `node-cpu.ts`, it wraps methods, so that production nodes need no instrumentation.
 */
import { isThenable } from '../../../messaging/bytes.js'
import { isApplicationTopic, TopicTable } from '../../../messaging/dispatch/topics.js'
import { LaneInbox } from '../../../messaging/inbox/lane-inbox.js'
import { deadlineOf } from '../../../messaging/message-context.js'
import { InboundRequests } from '../../../messaging/requests/inbound-requests.js'
import type { Handler, MessageContext, ValueHandler } from '../../../messaging/types.js'
import { decodeTimeout } from '../../../wire/data-frame.js'
import { messageTypeOf } from '../message-meter.js'
import { type CpuAccounts, HandlerCall } from './cpu-accounts.js'
import type { FindingsLog } from './findings-log.js'

/** The whole timeout of each request. Its remaining time would include the wait behind other nodes. */
const timeoutsMs = new WeakMap<MessageContext, number>()

/** Must be called before the first node starts, and only once in a process. */
export function trackHandlerCpu(accounts: CpuAccounts, findings: FindingsLog): void {
  trackTimeouts()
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

function trackTimeouts(): void {
  const dispatch = LaneInbox.prototype['dispatch']
  const { takeStraight } = LaneInbox.prototype
  const begin = InboundRequests.prototype['begin']
  let timeoutCode = 0
  LaneInbox.prototype['dispatch'] = function (kind, flags, ...others) {
    timeoutCode = flags
    dispatch.call(this, kind, flags, ...others)
  }
  LaneInbox.prototype.takeStraight = function (flags, ...others) {
    timeoutCode = flags
    takeStraight.call(this, flags, ...others)
  }
  InboundRequests.prototype['begin'] = function (handler, input, correlation, context, values) {
    timeoutsMs.set(context, decodeTimeout(timeoutCode))
    return begin.call(this, handler as ValueHandler['handle'], input, correlation, context, values)
  }
}

function measured(handler: Handler, accounts: CpuAccounts, findings: FindingsLog): Handler {
  return (bytes, context) => {
    const { current: account, call: outer } = accounts
    const call = new HandlerCall(messageTypeOf(context.topic, bytes))
    // A delegated `requestAll` has only a deadline.
    const timeoutMs = timeoutsMs.get(context) ?? Math.ceil(deadlineOf(context) - performance.now())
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
