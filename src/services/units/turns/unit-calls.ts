/** Passes a handler's calls to other units to its turn. The arguments are those of either overload. */
import type { CallOptions } from '../../../messaging/call-options.js'
import type { AnyMessageType } from '../../../messaging/codecs/message-type.js'
import type { RunningTurn } from '../../../messaging/turns/running-turn.js'
import { type Callee, holdRequest, holdSend } from '../../../messaging/turns/turn-calls.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import { type Addressee, topicOf } from '../unit-names.js'

type Method<Result> = (first: unknown, second?: unknown, options?: CallOptions) => Result
type Arguments = [isTyped: boolean, first: unknown, second: unknown, options: CallOptions | undefined]

export function sendInTurn(turn: RunningTurn, to: Addressee, send: Method<void>, ...given: Arguments): void {
  holdSend(turn, calleeOf(to, send), () => {}, ...callOf(to, ...given))
}

export function requestInTurn(
  turn: RunningTurn,
  to: Addressee,
  request: Method<Promise<unknown>>,
  ...given: Arguments
): Promise<unknown> {
  return holdRequest(turn, calleeOf(to, request), DELIVERY_LIMITS.unitTimeoutMs, ...callOf(to, ...given))
}

function calleeOf<Result>(to: Addressee, method: Method<Result>): Callee<Result> {
  return {
    to: topicOf(to),
    call: (topic, payload, options) =>
      typeof topic === 'string' ? method(payload, options) : method(topic, payload, options),
  }
}

function callOf(
  to: Addressee,
  ...[isTyped, first, second, options]: Arguments
): [string | AnyMessageType, unknown, CallOptions | undefined] {
  return isTyped
    ? [first as AnyMessageType, second, options]
    : [topicOf(to), first, second as CallOptions | undefined]
}
