/**
 * A response that waits for a save. It is not a promise, so the mailbox starts the next message meanwhile, and
 * both can share one write.
 */
import { DeliveryFailure, HandlerFailure } from '../../../cluster/events/handler-failure.js'
import type { NowOrLater } from '../../../platform/now-or-later.js'
import type { UnitAnswer } from '../unit.js'
import { topicOf } from '../unit-names.js'

export class HeldResponse {
  /** `respond` returns the handler's answer, or throws its error. */
  constructor(
    readonly saved: Promise<unknown>,
    readonly respond: () => UnitAnswer,
  ) {}
}

/** The result of one turn of a mailbox. */
export type TurnResult = UnitAnswer | HeldResponse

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
