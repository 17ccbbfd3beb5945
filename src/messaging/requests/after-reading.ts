/**
 * Delays a timeout until this node has read its sockets. After a blocked event loop, Node.js runs timers first,
 * so a response that arrived in time would otherwise be blamed on the peer.
 */
import type { EventLoop } from '../../base/time/clock.js'
import { Deadline } from '../../base/time/deadlines.js'
import { MESSAGING_LIMITS } from '../limits.js'

export interface ReadingPorts {
  /** Undefined in virtual time. */
  readonly loop: EventLoop | undefined
  readonly plane: {
    readonly isClosing: boolean
    nowMs(): number
    set(deadline: Deadline, atMs: number): void
  }
}

/**
 * Calls `expire` after the next poll for I/O. If the timer for `dueMs` was late, one poll may not be enough, so
 * it waits until `arrivals` stops changing, or for about as long as the timer was late.
 */
export function afterReading(
  { loop, plane }: ReadingPorts,
  dueMs: number,
  arrivals: () => number,
  expire: () => void,
): void {
  const { lagMs, readQuietMs } = MESSAGING_LIMITS
  const afterPoll = (task: () => void) => (loop === undefined ? task() : loop.nextTurn(task))
  const firedAtMs = plane.nowMs()
  const lateMs = firedAtMs - dueMs
  if (lateMs < lagMs) return afterPoll(expire)
  const waitForQuiet = () => {
    if (plane.isClosing) return expire()
    const before = arrivals()
    const check = () =>
      arrivals() !== before && plane.nowMs() < firedAtMs + lateMs ? waitForQuiet() : expire()
    plane.set(new Deadline(() => afterPoll(check)), plane.nowMs() + Math.min(lateMs, readQuietMs))
  }
  waitForQuiet()
}
