/**
 * The sending side of failure detection. Sends heartbeats at the interval that each observer requested, and
 * echoes heartbeats on request. A link queues at most one heartbeat and one echo.
 */

import { Deadline } from '../../base/time/deadlines.js'
import { decodeHeartbeat, encodeEcho, encodeHeartbeat, type Frame, FrameFlag } from '../../wire/frame.js'
import { CONTROL_LINK_LIMITS } from '../limits.js'
import type { Connection } from './connection.js'
import type { PlaneContext } from './plane-context.js'

const US_PER_MS = 1000

export class Beats {
  constructor(private readonly context: PlaneContext) {}

  /** Handles a peer's request for heartbeats. An interval of 0 stops them. */
  onWatch(connection: Connection, intervalMs: number): void {
    const { deadlines, nowMs } = this.context
    connection.beatDeadline ??= new Deadline(() => this.onDeadline(connection))
    if (intervalMs === 0) {
      connection.beatIntervalMs = 0
      deadlines.clear(connection.beatDeadline)
      return
    }
    connection.beatIntervalMs = Math.max(intervalMs, CONTROL_LINK_LIMITS.beatIntervalMinMs)
    // Send the first heartbeat now, but do not let repeated requests exceed the maximum rate.
    const earliestMs = connection.lastBeatMs + CONTROL_LINK_LIMITS.beatIntervalMinMs
    connection.beatDueMs = Math.max(nowMs, earliestMs)
    deadlines.set(connection.beatDeadline, connection.beatDueMs)
  }

  /** Echoes the heartbeat if requested, unless the previous echo is still queued. */
  onBeat(connection: Connection, frame: Frame): void {
    if ((frame.flags & FrameFlag.echoWanted) === 0 || connection.hasUnsentEcho) return
    this.context.write(connection, encodeEcho(frame, this.context.loopAgeMs))
    connection.noteEchoQueued()
  }

  /** Returns the round-trip time, or undefined if the echo matches no heartbeat of this connection. */
  roundTripMs(connection: Connection, frame: Frame): number | undefined {
    const body = decodeHeartbeat(frame.body)
    if (body === undefined || frame.sequence === 0 || frame.sequence > connection.beatSequence)
      return undefined
    // The timestamp is from the local clock, but the peer may have altered it.
    const elapsedUs = this.context.nowMs * US_PER_MS - body.sentUs
    return elapsedUs < -US_PER_MS ? undefined : Math.max(0, elapsedUs) / US_PER_MS
  }

  private onDeadline(connection: Connection): void {
    const { nowMs, deadlines, counters } = this.context
    if (this.context.loopAgeMs > 0 && !this.context.uses('nativeBeats')) {
      // With `nativeBeats` off, delay the heartbeat as a timer on the blocked event loop would.
      deadlines.set(connection.beatDeadline!, nowMs + CONTROL_LINK_LIMITS.latenessMinMs)
      return
    }
    if (connection.hasUnsentBeat) counters.beatsSkipped += 1
    else this.beat(connection)
    // Schedule from the due time, so that timer lag does not accumulate.
    const dueMs = connection.beatDueMs + connection.beatIntervalMs
    connection.beatDueMs = dueMs > nowMs ? dueMs : nowMs + connection.beatIntervalMs
    deadlines.set(connection.beatDeadline!, connection.beatDueMs)
  }

  private beat(connection: Connection): void {
    const { nowMs, heartbeat, loopAgeMs, counters } = this.context
    connection.lastBeatMs = nowMs
    connection.beatSequence += 1
    const sequence = connection.beatSequence
    const sentUs = Math.round(nowMs * US_PER_MS)
    const intervalMs = connection.beatIntervalMs
    const echoWanted = sequence % heartbeat.echoEvery === 0
    this.context.write(connection, encodeHeartbeat({ sentUs, loopAgeMs, intervalMs }, sequence, echoWanted))
    connection.noteBeatQueued()
    counters.beatsOut += 1
  }
}
