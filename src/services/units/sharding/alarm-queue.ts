/**
 * Bounds the alarms that a node starts at once, because many can be due at the same time. An alarm holds its
 * slot only briefly, so hung handlers cannot block the queue. The names of sharded entities take turns.
 */
import { turnsOf } from '../../../messaging/dispatch/backlog.js'
import type { ShellClock } from '../../../time/clock.js'
import { waitAtMost } from '../../../time/delays.js'
import { UNIT_LIMITS } from '../limits.js'

/** Never rejects. */
type Fire = () => Promise<void>

/** A queue with removal in constant time. `front` is in reverse order. */
interface Waiting {
  front: Fire[]
  back: Fire[]
}

export class AlarmQueue {
  /** The first name is served next. No queue is empty. */
  readonly #byName = new Map<string, Waiting>()
  #slotsInUse = 0

  constructor(private readonly clock: ShellClock) {}

  add(name: string, fire: Fire): void {
    const waiting = this.#byName.get(name)
    if (waiting === undefined) this.#byName.set(name, { front: [fire], back: [] })
    else waiting.back.push(fire)
    if (this.#slotsInUse < UNIT_LIMITS.alarmSlots) void this.#useSlot()
  }

  async #useSlot(): Promise<void> {
    this.#slotsInUse += 1
    for (let fire = this.#take(); fire !== undefined; fire = this.#take()) {
      await handlerTime(this.clock)
      await waitAtMost(fire(), this.clock, UNIT_LIMITS.alarmSlotMs)
    }
    this.#slotsInUse -= 1
  }

  #take(): Fire | undefined {
    const [first] = this.#byName
    if (first === undefined) return undefined
    const [name, waiting] = first
    const fire = waiting.front.pop()
    if (waiting.front.length === 0) waiting.front = waiting.back.splice(0).reverse()
    this.#byName.delete(name)
    if (waiting.front.length > 0) this.#byName.set(name, waiting)
    return fire
  }
}

/** Waits for a share of the time that all handlers have in a turn of the event loop. */
export function handlerTime(clock: ShellClock): Promise<void> | undefined {
  const turns = turnsOf(clock)
  return turns && new Promise((resolve) => turns.continueLater(resolve))
}
