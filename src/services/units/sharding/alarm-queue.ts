/**
 * Paces the alarms of a node, because many can be due at the same time. The names of sharded entities take turns.
 *
 * An alarm needs a slot to start, and holds it only briefly, so hung handlers cannot block the queue. The slots
 * double while alarms wait for one, so handlers that wait for I/O do not limit the rate. They grow in steps
 * because the handlers' time budget does not cover work after an `await`. Only a late timer reveals that work.
 *
 * A name that has reached its `alarmConcurrency` skips its turns, so its waiting alarms take no slots from others.
 */

import type { ShellClock } from '../../../base/time/clock.js'
import { waitAtMost } from '../../../base/time/delays.js'
import { turnsOf } from '../../../messaging/flow/backlog.js'
import { UNIT_LIMITS } from '../limits.js'

/** Never rejects. */
type Fire = () => Promise<void>

/** The alarms of one name. The waiting ones form a queue with removal in constant time; `front` is reversed. */
interface Group {
  readonly name: string
  front: Fire[]
  readonly back: Fire[]
  running: number
  concurrency: number
}

export class AlarmQueue {
  /** The groups that have a waiting or running alarm. */
  readonly #byName = new Map<string, Group>()
  /** The groups that can start an alarm. The first is served next. */
  readonly #ready = new Set<Group>()
  #slots: number = UNIT_LIMITS.alarmSlotsMin
  #slotsInUse = 0
  /** Includes the alarms that no longer hold a slot. */
  #running = 0
  #isStarting = false
  #resizeTimer: { cancel(): void } | undefined

  constructor(private readonly clock: ShellClock) {}

  /** At most `concurrency` alarms of `name` run at once. */
  add(name: string, fire: Fire, concurrency = Number.POSITIVE_INFINITY): void {
    const group = this.#byName.get(name) ?? { name, front: [], back: [], running: 0, concurrency }
    this.#byName.set(name, group)
    group.concurrency = concurrency
    group.back.push(fire)
    this.#update(group)
    void this.#startWaiting()
  }

  /** One loop starts all alarms, so that they delay other users of the handlers' time by one share at most. */
  async #startWaiting(): Promise<void> {
    if (this.#isStarting) return
    this.#isStarting = true
    while (this.#ready.size > 0 && this.#slotsInUse < this.#slots) {
      await handlerTime(this.clock)
      const [group] = this.#ready
      if (group !== undefined) void this.#useSlot(group)
    }
    this.#isStarting = false
    if (this.#ready.size > 0) this.#resizeSoon()
    else if (this.#slotsInUse === 0) this.#reset()
  }

  async #useSlot(group: Group): Promise<void> {
    if (group.front.length === 0) group.front = group.back.splice(0).reverse()
    const fire = group.front.pop()!
    group.running += 1
    this.#ready.delete(group)
    this.#update(group)
    this.#slotsInUse += 1
    this.#running += 1
    const firing = fire().then(() => {
      this.#running -= 1
      group.running -= 1
      this.#update(group)
      void this.#startWaiting()
    })
    await waitAtMost(firing, this.clock, UNIT_LIMITS.alarmSlotMs)
    this.#slotsInUse -= 1
    void this.#startWaiting()
  }

  #resizeSoon(): void {
    if (this.#resizeTimer !== undefined) return
    const { alarmSlotsMin, alarmSlotsMax, alarmSlotMs, alarmLagMs, alarmsRunningMax } = UNIT_LIMITS
    const dueMs = this.clock.nowMs() + alarmSlotMs
    this.#resizeTimer = this.clock.schedule(alarmSlotMs, () => {
      this.#resizeTimer = undefined
      const hasRoom = this.clock.nowMs() - dueMs < alarmLagMs && this.#running < alarmsRunningMax
      this.#slots = hasRoom
        ? Math.min(alarmSlotsMax, this.#slots * 2)
        : Math.max(alarmSlotsMin, this.#slots / 2)
      void this.#startWaiting()
    })
  }

  #reset(): void {
    this.#resizeTimer?.cancel()
    this.#resizeTimer = undefined
    this.#slots = UNIT_LIMITS.alarmSlotsMin
  }

  #update(group: Group): void {
    const isWaiting = group.front.length + group.back.length > 0
    if (isWaiting && group.running < group.concurrency) this.#ready.add(group)
    else this.#ready.delete(group)
    if (!isWaiting && group.running === 0) this.#byName.delete(group.name)
  }
}

/** Waits for a share of the time that all handlers have in a turn of the event loop. */
export function handlerTime(clock: ShellClock): Promise<void> | undefined {
  const turns = turnsOf(clock)
  return turns && new Promise((resolve) => turns.continueLater(resolve))
}
