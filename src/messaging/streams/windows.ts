/**
 * Sizes the receive windows of one peer's streams to a multiple of the bandwidth-delay product, which is what
 * a reader consumes in one round trip. Windows change only after the peer has answered a ping.
 */
import { MESSAGING_LIMITS } from '../limits.js'

const {
  streamWindowBytes: WINDOW_MIN,
  streamWindowBytesMax: WINDOW_MAX,
  streamGrowthBytesMax: GROWTH_MAX,
  streamRoundTripMinMs: ROUND_TRIP_MIN_MS,
  streamPingMs: PING_MS,
} = MESSAGING_LIMITS
/** TCP's slow start doubles the rate in the round trip that new credit needs to take effect. */
const HEADROOM = 4
const STEADY_MS = 20

/** The receive window of one stream, and the bytes read in the current and the previous round trip. */
export class ReceiveWindow {
  bytes: number
  roundAtMs = Number.NEGATIVE_INFINITY
  readBytes = 0
  readBeforeBytes = 0

  constructor(readonly initialBytes: number = WINDOW_MIN) {
    this.bytes = initialBytes
  }
}

export class Windows {
  /** The sum by which the open windows exceed their initial size. */
  private grownBytes = 0
  /** The smallest sample. Later ones include the time behind the streams' own data. */
  private roundTripMs: number | undefined
  /** The next sample replaces `roundTripMs`, because the route may have changed. */
  private isOutdated = true
  private pingedAtMs = Number.NEGATIVE_INFINITY
  private nextPingAtMs = Number.NEGATIVE_INFINITY
  private awaitsPong = false

  /** Returns true if the caller must send a ping now. One that has to wait for a dial is soon repeated. */
  wantsPing(nowMs: number, isConnected = true): boolean {
    if (this.awaitsPong || nowMs < this.nextPingAtMs) return false
    if (isConnected) this.nextPingAtMs = nowMs + PING_MS
    this.awaitsPong = true
    this.pingedAtMs = nowMs
    return true
  }

  onPong(nowMs: number): void {
    if (!this.awaitsPong) return
    const sampleMs = nowMs - this.pingedAtMs
    if (this.isOutdated || sampleMs < this.roundTripMs!) this.roundTripMs = sampleMs
    this.awaitsPong = false
    this.isOutdated = false
  }

  /** A stream has opened after a time without any. */
  onFirstStream(): void {
    this.isOutdated = true
  }

  /** The lane has lost frames, perhaps the ping. */
  onReset(): void {
    this.awaitsPong = false
  }

  /**
   * Records that `bytes` were read, and returns the change of the window. It grows only if the reader had to
   * wait for data. It shrinks by at most `bytes`, because credit cannot be taken back.
   */
  resize(window: ReceiveWindow, bytes: number, hasWaited: boolean, nowMs: number): number {
    const { roundTripMs } = this
    if (roundTripMs === undefined) return 0
    const ageMs = nowMs - window.roundAtMs
    if (ageMs >= roundTripMs) {
      window.readBeforeBytes = ageMs < 2 * roundTripMs ? window.readBytes : 0
      window.readBytes = 0
      window.roundAtMs = nowMs
    }
    window.readBytes += bytes
    const productBytes =
      roundTripMs < ROUND_TRIP_MIN_MS ? 0 : Math.max(window.readBytes, window.readBeforeBytes)
    // A small window grows to the usual size only in steady use, so that idle streams leave the growth to others.
    const leastBytes = ageMs < STEADY_MS ? WINDOW_MIN : window.initialBytes
    const wanted = Math.min(Math.max(HEADROOM * productBytes, leastBytes), WINDOW_MAX)
    let change = 0
    if (hasWaited && wanted > window.bytes)
      change = Math.min(wanted - window.bytes, GROWTH_MAX - this.grownBytes)
    else if (2 * wanted <= window.bytes) change = -Math.min(bytes, window.bytes - wanted)
    window.bytes += change
    this.grownBytes += change
    return change
  }

  /** Releases the window of a stream that is over. */
  release(window: ReceiveWindow): void {
    this.grownBytes -= window.bytes - window.initialBytes
    window.bytes = window.initialBytes
  }
}
