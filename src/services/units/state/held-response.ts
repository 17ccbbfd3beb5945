/**
 * A response that waits for a save. It is not a promise, so the mailbox starts the next message meanwhile, and
 * both can share one write.
 */

import type { NowOrLater } from '../../../base/platform/now-or-later.js'
import { DeliveryFailure, HandlerFailure } from '../../../cluster/events/handler-failure.js'
import { isBytes } from '../../../messaging/bytes.js'
import type { UnitAnswer } from '../unit.js'
import { topicOf } from '../unit-names.js'

export class HeldResponse {
  /** `respond` returns the handler's answer, or throws its error. Whoever drops it must catch `saved`. */
  constructor(
    readonly saved: Promise<unknown>,
    readonly respond: () => UnitAnswer,
  ) {}
}

/** The result of one turn of a mailbox. */
export type TurnResult = UnitAnswer | HeldResponse

/** The next message can modify the bytes of an answer while the response waits. */
export function keptAnswer(answer: UnitAnswer): UnitAnswer {
  return typeof answer !== 'string' && isBytes(answer) ? new Uint8Array(answer) : answer
}

export function throwing(error: unknown): () => never {
  return () => {
    throw error
  }
}

/** Waits for a held response. Call it outside the mailbox. */
export function released(
  result: NowOrLater<TurnResult>,
  unit: string,
  entity?: string,
): NowOrLater<UnitAnswer> {
  return result instanceof Promise || result instanceof HeldResponse ? release(result, unit, entity) : result
}

async function release(result: NowOrLater<TurnResult>, unit: string, entity?: string): Promise<UnitAnswer> {
  // Queued and direct messages take the same number of steps, which keeps their responses in order.
  const held = await result
  if (!(held instanceof HeldResponse)) return held
  try {
    await held.saved
  } catch (error) {
    throw new DeliveryFailure(topicOf({ unit, entity }), error, 'save')
  }
  try {
    return held.respond()
  } catch (error) {
    throw new HandlerFailure(topicOf({ unit, entity }), error)
  }
}
