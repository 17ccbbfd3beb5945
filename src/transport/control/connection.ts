/** The state of one socket. Its phase only moves forward. `socket-inputs.ts` routes frames by phase. */
import type { Address, Uid } from '../../base/address.js'
import type { Deadline } from '../../base/time/deadlines.js'
import type { Hello } from '../../wire/hello.js'
import type { LaneName, PeerHello } from '../transport.js'
import type { Transcript } from './auth.js'
import { FrameBuffer } from './frame-buffer.js'
import type { ConnectionId } from './io.js'
import type { PeerRecord } from './peers.js'
import type { Target } from './targets.js'

export type ConnectionPhase =
  /** Dialler: the connect is pending. */
  | 'connecting'
  /** Dialler: the hello is sent, and the answer is pending. */
  | 'helloSent'
  /** Acceptor: nothing received yet. */
  | 'awaitHello'
  /** Acceptor: hello ack written. */
  | 'awaitReady'
  /** The handshake is complete, and this is the pair's control link. */
  | 'linked'
  /** Replaced by a higher-ranked connection. While draining, it still delivers messages. */
  | 'superseded'
  /** Draining. Incoming frames are dropped. */
  | 'closing'

export class Connection {
  phase: ConnectionPhase
  readonly buffer = new FrameBuffer()
  /** The dial or handshake timeout, and later the drain timeout. */
  readonly deadline: Deadline
  /** When it was dialled or accepted. */
  startedMs = 0
  /** Acceptor: when the hello arrived. */
  helloMs = 0
  /**
   * Connections of one pair are ranked by dial number, then by the dialler's uid. Both ends keep the highest
   * as their control link, so they agree even if they dial at the same time.
   */
  dial = 0
  dialUid: Uid = ''
  /** The peer's hello or hello ack. */
  hello: Hello | undefined
  peer: PeerRecord | undefined
  /** The session number, assigned when this connection becomes the link. 0 until then. */
  session = 0

  /** The data lane, or undefined for a control link. An acceptor learns it from the hello. */
  lane: LaneName | undefined

  /** Dialler: the dialled address, and the incarnation expected there, if any. */
  address: Address | undefined
  expected: Uid | undefined
  /** Dialler: the target of this dial. Undefined for lanes. */
  target: Target | undefined
  /** For a lane: its dial looks the peer's name up. For a link: the next lane dial does. */
  looksUp = false

  /** The bytes to authenticate, retained during a handshake with secrets. A dialler stores only its hello. */
  transcript: Transcript | undefined
  /** Dialler with secrets: the proof to send in `ready`. */
  proof: Uint8Array | undefined

  /** Inbound, with an incomplete handshake. Counts against `pendingHandshakesMax`. */
  pendingInbound = false
  /** The peer sent a `superseded` goodbye, so a replacement connection is expected. */
  supersededByPeer = false
  /** The peer has sent FIN since. The socket stays open for sending until its replacement completes. */
  heldForSuccessor = false
  /** The stream cannot be read any further. */
  unreadable = false

  /** The heartbeat interval that the peer requested. 0 if the peer does not watch this node. */
  beatIntervalMs = 0
  beatDeadline: Deadline | undefined
  beatDueMs = 0
  lastBeatMs = Number.NEGATIVE_INFINITY
  beatSequence = 0
  messageSequence = 0
  /** When the unanswered ping was sent. */
  pingedAtMs: number | undefined

  private queuedTotal = 0
  private writtenTotal = 0
  /** Stream offsets at which the last heartbeat, echo and pong end. */
  private beatEnd = 0
  private echoEnd = 0
  private pongEnd = 0

  constructor(
    readonly id: ConnectionId,
    readonly remote: string,
    phase: 'connecting' | 'awaitHello',
    makeDeadline: (connection: Connection) => Deadline,
  ) {
    this.phase = phase
    this.deadline = makeDeadline(this)
  }

  /** Queued bytes that the kernel has not accepted yet. */
  get unsentBytes(): number {
    return this.queuedTotal - this.writtenTotal
  }

  get hasUnsentBeat(): boolean {
    return this.beatEnd > this.writtenTotal
  }

  get hasUnsentEcho(): boolean {
    return this.echoEnd > this.writtenTotal
  }

  get hasUnsentPong(): boolean {
    return this.pongEnd > this.writtenTotal
  }

  noteQueued(bytes: number): void {
    this.queuedTotal += bytes
  }

  noteWritten(bytes: number): void {
    this.writtenTotal = Math.min(this.queuedTotal, this.writtenTotal + bytes)
  }

  noteBeatQueued(): void {
    this.beatEnd = this.queuedTotal
  }

  noteEchoQueued(): void {
    this.echoEnd = this.queuedTotal
  }

  notePongQueued(): void {
    this.pongEnd = this.queuedTotal
  }
}

/** Returns the peer's identity. Its hello must have arrived. */
export function peerHello(connection: Connection): PeerHello {
  return identityOf(connection.hello!)
}

export function identityOf(hello: Hello): PeerHello {
  return { uid: hello.uid, nodeId: hello.nodeId, address: hello.advertised, bind: hello.bind }
}

/** Orders links of one pair: by dial number, then by the dialler's uid. */
export function compareLinks(aDial: number, aUid: Uid, bDial: number, bUid: Uid): number {
  if (aDial !== bDial) return aDial - bDial
  if (aUid === bUid) return 0
  return aUid < bUid ? -1 : 1
}
