/**
 * The addon's exports as TypeScript sees them. Codes and record layouts are those of `native/core/events.h` and
 * `native/io/event_record.h`; `ADDON_LAYOUT` changes with them, so that a binary of another version is not used.
 */
import type { Hello } from '../../wire/hello.js'
import type { TcpEnds } from '../lane-socket.js'
import type { DialOptions, HeartbeatOptions, PeerStatus, TlsOptions } from '../transport.js'
import type { LaneSockets } from './lane-sockets.js'

/** Layout of events and arguments; must equal `kLayout` in `native/binding/addon.cc`. */
export const ADDON_LAYOUT = 5

/** Flattened transport options. Times in milliseconds. */
export interface NativeOptions {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: string
  readonly host: string
  readonly port: number
  readonly advertisedHost?: string
  readonly advertisedPort?: number
  readonly heartbeat: HeartbeatOptions
  readonly dial: DialOptions
  /** 16 hex digits; spreads dials. */
  readonly randomSeed: string
  /** 16 hex digits, told in the hellos of lanes; without it they stay on TCP. */
  readonly hostTag?: string | undefined
  /** Copied. Empty: everybody is let in. */
  readonly secrets: readonly Uint8Array[]
}

/** What `checkTls` gives. */
export interface NativeTls extends TlsOptions {
  /** After so many records a connection changes its keys; only tests give it. */
  readonly recordsPerKey?: number
}

/** One transport on the control thread. Every method but `peers` returns without waiting for that thread. */
export interface NativeHandle {
  /**
   * The size of `ring` is a power of two; `onWake` is called when it holds something new. False when the control thread
   * cannot be started. From here to `dispose` an event loop with nothing else to do stays alive.
   */
  start(ring: ArrayBuffer, onWake: () => void): boolean
  connect(host: string, port: number, uid: string): void
  disconnect(host: string, port: number): void
  /** 0 sent, 1 noLink, 2 outboxFull. */
  send(uid: string, bytes: Uint8Array, hasMore: boolean): number
  watch(uid: string, host: string, port: number): void
  unwatch(uid: string): void
  probe(uid: string, host: string, port: number): void
  quarantine(uid: string, reason: number): void
  openLane(uid: string, lane: number, dial: number): void
  setHeartbeat(heartbeat: HeartbeatOptions): void
  /** For connections from now on; the first comes before `start`. Returns OpenSSL's reason where nothing has changed. */
  setTls(tls: NativeTls): string | undefined
  recordBeats(on: boolean): void
  /** Index of the lane whose socket a `laneOpened` has announced under this number; -1 when it is gone or cannot be polled. */
  adoptLane(handOver: number): number
  close(): void
  /** Leaves the control thread at once; the ring is not written any more. */
  dispose(): void
  /** Position up to which the ring may be read. */
  available(): number
  /** Everything before `position` has been read; returns the new `available`. */
  consume(position: number): number
  /** Asks for another call of `onWake`. */
  rewake(): void
  peers(): PeerStatus[]
  counters(): Record<string, number>
}

/** The data lanes of this realm's loop. An index names one lane; calls with one that was destroyed do nothing. */
export interface NativeLanes {
  /**
   * Once. `buffer` has `laneReceiveBytes`. `onEvent` is told what happened (data, writable, ended, reset, error) and how many bytes
   * lie at the start of `buffer`; it returns how many of them were taken, and the rest comes again in front of what arrives next.
   */
  start(buffer: ArrayBuffer, onEvent: (index: number, event: number, bytes: number) => number): void
  attach(index: number): void
  /** How many bytes of `bytes[from..to)` the kernel took. */
  write(index: number, bytes: Uint8Array, from: number, to: number): number
  setReading(index: number, on: boolean): void
  shutdown(index: number): void
  destroy(index: number): void
  /** This side's half, once there is one. */
  table?: LaneSockets
}

/** What moving a lane to a Unix socket needs of the kernel. */
export interface NativeUnix {
  /** Index of a new lane on a duplicate of this connected Unix socket; -1 when there can be none. */
  adopt(descriptor: number, sendBufferBytes: number): number
  /** The effective user at the other end of a Unix socket, by `SO_PEERCRED`. */
  userAt(descriptor: number): number | undefined
  /** Of a lane on TCP that has not ended. */
  endsOf(index: number): TcpEnds | undefined
}

export interface NativePhi {
  heartbeat(nowMs: number, sentMs: number, learn?: boolean): void
  phi(nowMs: number): number
  suspectAfterMs(): number
  /** Beats one after the other; `freshUntilMs` takes the moment of suspicion that each leaves behind. */
  replay(arrivedMs: Float64Array, sentMs: Float64Array, freshUntilMs: Float64Array): void
}

export interface NativeBackoff {
  nextMs(capMs: number): number
  reset(): void
}

export interface NativeFrame {
  readonly kind: number
  readonly flags: number
  readonly lane: number
  readonly correlation: number
  readonly sequence: number
  readonly crcMatches: boolean
  readonly body: Uint8Array
}

/** What a call has done: so many bytes of the memory that all planes of a realm share, or a log too long for it. */
export type NativeLog = number | Uint8Array

/**
 * A control plane without sockets, thread or clock. Connections are named by numbers; every time is in microseconds, above 0, and
 * never lower than before. Each log begins with the time of the next `deadline`; `native-plane.ts` reads the rest.
 */
export interface NativeControlPlane {
  /** What the next socket will be called, accepted or dialled. */
  nextConnection(): number
  accepted(remote: string, nowUs: number): NativeLog
  connected(connection: number, nowUs: number): NativeLog
  /** `reason`: index in `GATED_REASONS`. */
  connectFailed(connection: number, reason: number, nowUs: number): NativeLog
  data(connection: number, bytes: Uint8Array, nowUs: number): NativeLog
  /** Once for each connection. `how`: 0 by FIN, 1 by reset, 2 by an error. */
  end(connection: number, how: number, nowUs: number): NativeLog
  deadline(nowUs: number): NativeLog
  connect(host: string, port: number, uid: string, nowUs: number): NativeLog
  disconnect(host: string, port: number, nowUs: number): NativeLog
  watch(uid: string, host: string, port: number, nowUs: number): NativeLog
  unwatch(uid: string, nowUs: number): NativeLog
  probe(uid: string, host: string, port: number, nowUs: number): NativeLog
  quarantine(uid: string, reason: number, nowUs: number): NativeLog
  openLane(uid: string, lane: number, dial: number, nowUs: number): NativeLog
  setHeartbeat(heartbeat: HeartbeatOptions, nowUs: number): NativeLog
  recordBeats(on: boolean): void
  close(nowUs: number): NativeLog
  /** 0 sent, 1 noLink, 2 outboxFull. */
  send(uid: string, bytes: Uint8Array): number
  /** The log of `send`. */
  takeLog(): NativeLog
  /** The kernel took so many bytes more of what was written. */
  written(connection: number, bytes: number): void
  setLoopAge(ms: number): void
  /** JavaScript has taken all messages so far. */
  inboxTaken(): void
  connectionCount(): number
  peers(nowUs: number): PeerStatus[]
  counters(): Record<string, number>
}

/** The pure C++ classes: the control plane for the simulator, the rest for tests that hold them equal to their TypeScript twins. */
export interface NativeCore {
  /** `options` name the bound and the advertised address. `memory` takes the logs. */
  readonly ControlPlane: new (
    options: NativeOptions,
    memory: ArrayBuffer,
    nowUs: number,
  ) => NativeControlPlane
  readonly PhiAccrual: new (options: {
    phiThreshold: number
    intervalMs: number
    acceptablePauseMs: number
    minStdDeviationMs: number
    windowSize: number
  }) => NativePhi
  /** `seed`: 16 hex digits. */
  readonly Backoff: new (
    minMs: number,
    seed: string,
  ) => NativeBackoff
  crc32c(bytes: Uint8Array): number
  crc32cByTable(bytes: Uint8Array): number
  encodeFrame(kind: number, flags: number, sequence: number, body: Uint8Array): Uint8Array
  encodeHeartbeatFrame(
    beat: { sentUs: number; loopAgeMs: number; intervalMs: number },
    sequence: number,
    echoWanted: boolean,
  ): Uint8Array
  readFrames(
    stream: Uint8Array,
    lengthMax: number,
  ): { frames: NativeFrame[]; status: 'needMore' | 'tooLarge' | 'tooShort' }
  encodeHelloBody(hello: Hello): Uint8Array
  decodeHelloBody(body: Uint8Array): Hello | undefined
  readonly limits: Readonly<Record<string, number>>
}

export interface Addon {
  readonly layout: number
  readonly NativeTransport: new (options: NativeOptions) => NativeHandle
  readonly lanes: NativeLanes
  readonly unix: NativeUnix
  readonly core: NativeCore
}
