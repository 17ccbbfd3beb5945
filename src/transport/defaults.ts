/** Defaults of heartbeats and dialling. All times are in milliseconds. */
import type { DialOptions, HeartbeatOptions } from './transport.js'

export const HEARTBEAT_DEFAULTS: HeartbeatOptions = {
  intervalMs: 1000,
  echoEvery: 10,
  phiThreshold: 8,
  acceptablePauseMs: 2000,
  minStdDeviationMs: 20,
  windowSize: 200,
  stalledAfterMs: 2000,
  freezeToleranceMs: 0,
}

/** TCP retransmits after 200 ms, so even with short intervals packet loss must not look like a crash. */
export const ACCEPTABLE_PAUSE_MIN_MS = 300
export const DEVIATION_MIN_MS = 5

/** The `net` transport tolerates longer pauses, because a busy event loop delays its heartbeats. */
export const NET_ACCEPTABLE_PAUSE_MS = 5000

export const DIAL_DEFAULTS: DialOptions = {
  connectTimeoutMs: 1000,
  backoffMinMs: 100,
  backoffMaxMs: 10_000,
  backoffWatchedMaxMs: 1000,
  confirmGoneMs: 50,
}

/** The default `name` of `createTransport`. A member calls services without a cluster under this name. */
export const STANDALONE_NAME = 'transport'
