/**
 * The three-way handshake (hello, helloAck, ready) of control links and data lanes. Both sides run the same
 * checks on the peer's hello. If one fails, an acceptor sends a refusal and a dialler closes.
 *
 * With shared secrets (`context.admission`), the ack and `ready` carry proofs: see `auth.ts`. Dial numbers
 * rank the connections of one pair: see `control-links.ts`.
 */
import { NO_UID, type Uid } from '../../base/address.js'
import {
  decodeGoodbye,
  decodeRefusal,
  encodeFrame,
  encodeGoodbye,
  encodeQuarantined,
  encodeRefusal,
  type Frame,
  FrameKind,
  GoodbyeReason,
  QuarantineReason,
  REFUSAL_STRUCT_BYTES,
  type RefusalBody,
  RefusalReason,
} from '../../wire/frame.js'
import {
  type AckProofs,
  appendProofs,
  decodeAckProofs,
  decodeHello,
  decodeProofs,
  encodeHelloBody,
  type Hello,
  hasHelloMagic,
} from '../../wire/hello.js'
import { CONTROL_LINK_LIMITS, PROTOCOL_VERSION_MAX, PROTOCOL_VERSION_MIN } from '../limits.js'
import type { BadInputReason, RefusalReason as RefusalName, Stranger } from '../transport.js'
import { type Connection, identityOf, peerHello } from './connection.js'
import type { ControlLinks } from './control-links.js'
import type { Dialler } from './dialler.js'
import type { Lanes } from './lanes.js'
import { nextDial, type PeerTable } from './peers.js'
import type { PlaneContext } from './plane-context.js'

/** Why a hello is rejected. Each name is both a refusal reason and a `badInput` counter. */
type HelloFault = 'versionUnsupported' | 'clusterMismatch' | 'sameUid' | 'unauthenticated' | 'quarantined'

/** A received hello, decoded and as raw bytes. */
interface ReceivedHello {
  readonly hello: Hello
  readonly body: Uint8Array
}

const NO_BYTES = new Uint8Array(0)

export class Handshake {
  constructor(
    private readonly context: PlaneContext,
    private readonly peers: PeerTable,
    private readonly dialler: Dialler,
    private readonly links: ControlLinks,
    private readonly lanes: Lanes,
    private readonly closeForBadInput: (
      connection: Connection,
      reason: BadInputReason,
      stranger?: Stranger,
    ) => void,
  ) {}

  /** Dialler: sends the hello once the socket has connected. */
  onOpened(connection: Connection): void {
    const { context } = this
    if (connection.lane === undefined) this.assignDialNumber(connection)
    connection.phase = 'helloSent'
    const hello = encodeHelloBody(context.ownHello(connection, connection.address!))
    if (context.admission !== undefined) connection.transcript = { hello, ack: NO_BYTES }
    context.write(connection, encodeFrame(FrameKind.hello, hello))
  }

  /** Acceptor: handles the first frame. Its magic and CRC are already verified. */
  onHelloFrame(connection: Connection, frame: Frame): void {
    if (frame.kind !== FrameKind.hello) return this.closeForBadInput(connection, 'unexpectedFrame')
    const hello = decodeHello(frame.body)
    if (hello === undefined) {
      this.context.countBadInput(connection, 'badHello')
      return this.refuse(connection, 'malformed')
    }
    const received = { hello, body: frame.body }
    const canProve = !this.context.requiresProofs || hello.nonce !== undefined
    const fault = this.faultOf(connection, hello, () => canProve)
    if (fault !== undefined) {
      const sharesNoSecret = fault === 'unauthenticated' && !canProve
      this.context.countBadInput(
        connection,
        fault,
        sharesNoSecret ? { peer: identityOf(hello), secrets: 'onlyHere' } : undefined,
      )
      return this.refuse(connection, fault, received)
    }
    // Create no peer state yet: unauthenticated hellos could fill the table or exhaust dial numbers.
    const isLink = hello.lane === undefined
    if (isLink && !this.links.wouldWin(this.peers.get(hello.uid), hello.dial, hello.uid)) {
      return this.refuse(connection, 'superseded', received)
    }
    connection.hello = this.context.named(connection, hello)
    connection.lane = hello.lane
    connection.dial = hello.dial
    connection.dialUid = hello.uid
    connection.phase = 'awaitReady'
    connection.helloMs = this.context.nowMs
    this.context.setHandshakeDeadline(connection)
    this.acknowledge(connection, frame.body, hello)
  }

  /**
   * Acceptor: handles the frame after the ack. Waiting for `ready` prevents an abandoned dial, such as one
   * queued while this process was paused, from replacing a live link.
   */
  onReadyFrame(connection: Connection, frame: Frame): void {
    switch (frame.kind) {
      case FrameKind.ready:
        return this.onReady(connection, frame)
      case FrameKind.quarantined: {
        // With secrets, the dialler is not authenticated yet, so its notice cannot be trusted.
        const isUntrusted = this.context.requiresProofs || connection.lane !== undefined
        if (isUntrusted) return this.closeForBadInput(connection, 'unexpectedFrame')
        const outcome = this.links.onQuarantined(connection, frame)
        return outcome === 'ok' ? undefined : this.closeForBadInput(connection, outcome)
      }
      case FrameKind.goodbye: {
        if (decodeGoodbye(frame.body) !== GoodbyeReason.unauthenticated)
          return this.context.closeGracefully(connection, 'closing')
        const secrets = this.context.admission === undefined ? 'onlyThere' : 'differ'
        return this.closeForBadInput(connection, 'unauthenticated', { peer: peerHello(connection), secrets })
      }
      default:
        return this.closeForBadInput(connection, 'unexpectedFrame')
    }
  }

  /** Dialler: handles the acceptor's answer. */
  onAnswerFrame(connection: Connection, frame: Frame): void {
    switch (frame.kind) {
      case FrameKind.helloAck:
        return this.onAck(connection, frame)
      case FrameKind.refusal:
        return this.onRefusal(connection, frame)
      default:
        return this.closeForBadInput(connection, 'unexpectedFrame')
    }
  }

  /**
   * Sends a refusal and closes. The refusal is authenticated if both ends use secrets. A `superseded` refusal
   * carries the highest dial number, so that the dialler can outrank the existing link.
   */
  refuse(connection: Connection, name: RefusalName, received?: ReceivedHello): void {
    const { context } = this
    const uid = received?.hello.uid
    const quarantine = uid === undefined ? undefined : this.peers.quarantineReason(uid)
    const refusal = {
      uid: context.uid,
      reason: RefusalReason[name],
      versionMin: PROTOCOL_VERSION_MIN,
      versionMax: PROTOCOL_VERSION_MAX,
      detail: name === 'quarantined' && quarantine !== undefined ? QuarantineReason[quarantine] : 0,
      dial: name === 'superseded' && uid !== undefined ? (this.peers.get(uid)?.dialMax ?? 0) : 0,
    }
    const { admission } = context
    const isProven = admission !== undefined && received?.hello.nonce !== undefined
    const prove = (struct: Uint8Array) =>
      appendProofs(struct, admission!.refusalProofs(received!.body, struct))
    context.counters.refusedOut += 1
    context.write(connection, encodeRefusal(refusal, isProven ? prove : undefined))
    context.closeGracefully(connection, 'closing')
  }

  /** Assigns the dial number of a control connection. */
  private assignDialNumber(connection: Connection): void {
    const dial = nextDial(this.dialler.dialMaxFor(connection))
    connection.dial = dial
    // Record it now: the peer may see the number even if the handshake fails.
    if (connection.expected !== undefined) this.peers.get(connection.expected)?.noteDial(dial)
  }

  private acknowledge(connection: Connection, helloBody: Uint8Array, hello: Hello): void {
    const { context } = this
    const { admission } = context
    let ack = encodeHelloBody(context.ownHello(connection, hello.dialed))
    if (admission !== undefined) {
      // Copy the hello, because the view would pin the receive buffer until `ready` arrives.
      connection.transcript = { hello: helloBody.slice(), ack }
      ack = appendProofs(ack, admission.acceptorProofs(connection.transcript))
    }
    context.write(connection, encodeFrame(FrameKind.helloAck, ack))
  }

  private onReady(connection: Connection, frame: Frame): void {
    const { admission, requiresProofs } = this.context
    const { transcript } = connection
    connection.transcript = undefined
    if (requiresProofs && !admission!.admits(transcript!, frame.body)) {
      this.context.countBadInput(connection, 'unauthenticated')
      return this.refuse(connection, 'unauthenticated')
    }
    if (connection.lane === undefined) this.links.complete(connection)
    else this.lanes.complete(connection)
  }

  /** Verifies the ack's proofs. On success, stores our own proof in `connection.proof`. */
  private verifyAckProofs(
    connection: Connection,
    ackBody: Uint8Array,
    answer: AckProofs | undefined,
  ): boolean {
    const { admission } = this.context
    if (admission === undefined) return true
    if (answer === undefined) return !this.context.requiresProofs
    const { hello } = connection.transcript!
    const transcript = { hello, ack: ackBody.subarray(0, answer.coveredBytes) }
    connection.proof = admission.diallerProof(transcript, answer.proofs)
    return connection.proof !== undefined
  }

  /** Validates a hello. The order of the checks is part of the protocol, and is the same in C++. */
  private faultOf(connection: Connection, hello: Hello, isAdmitted: () => boolean): HelloFault | undefined {
    const { options } = this.context
    const overlaps = hello.versionMin <= PROTOCOL_VERSION_MAX && hello.versionMax >= PROTOCOL_VERSION_MIN
    if (!overlaps) return 'versionUnsupported'
    if (hello.cluster !== options.identity.cluster) return 'clusterMismatch'
    if (hello.uid === this.context.uid) return 'sameUid'
    // TLS has checked the dialled host, and a standalone node does not rely on the advertised one.
    const { isStandalone } = this.context
    const isAuthenticated =
      isAdmitted() && (isStandalone || options.authorize?.(connection.id, hello) !== false)
    if (!isAuthenticated) return 'unauthenticated'
    return this.peers.quarantineReason(hello.uid) === undefined ? undefined : 'quarantined'
  }

  private onAck(connection: Connection, frame: Frame): void {
    if (!hasHelloMagic(frame.body)) return this.closeForBadInput(connection, 'badMagic')
    const hello = decodeHello(frame.body)
    const matchesOwnHello = hello?.dial === connection.dial && hello.lane === connection.lane
    const answer = hello?.nonce === undefined ? undefined : decodeAckProofs(frame.body)
    // A node without secrets ignores the proofs.
    const isTruncated =
      this.context.admission !== undefined && hello?.nonce !== undefined && answer === undefined
    if (hello === undefined || !matchesOwnHello || isTruncated)
      return this.closeForBadInput(connection, 'badHello')
    const fault = this.faultOf(connection, hello, () => this.verifyAckProofs(connection, frame.body, answer))
    if (fault === 'quarantined' && connection.target !== undefined) {
      const { target } = connection
      // A peer normally learns of its quarantine when it dials this node. A probe also notifies it, because
      // it may never dial.
      if (connection.lane === undefined && target.probes.size > 0)
        this.sendQuarantineNotice(connection, hello.uid)
      this.context.countBadInput(connection, fault)
      this.context.closeGracefully(connection, 'closing')
      this.dialler.onAnswer(target, hello.uid)
      return this.dialler.onFinalRefusal(connection, hello.uid)
    }
    const sharesNoSecret = fault === 'unauthenticated' && this.lacksProof(connection, hello)
    if (sharesNoSecret) return this.rejectAcceptor(connection, hello)
    if (fault !== undefined) return this.closeForBadInput(connection, fault)
    connection.hello = hello
    connection.transcript = undefined
    if (connection.lane !== undefined) return this.lanes.onAck(connection)
    const known = this.peers.ensure(hello.uid)
    known.noteDial(hello.dial)
    if (connection.expected !== undefined && hello.uid !== connection.expected) {
      this.onOtherIncarnation(connection, hello)
      return
    }
    this.onExpectedAck(connection, hello)
  }

  /** Sends `ready` and a quarantine notice: with secrets, the peer trusts the notice only on a link. */
  private sendQuarantineNotice(connection: Connection, uid: Uid): void {
    const reason = QuarantineReason[this.peers.quarantineReason(uid)!]
    this.context.write(connection, encodeFrame(FrameKind.ready, connection.proof))
    this.context.write(connection, encodeQuarantined(uid, reason))
  }

  private lacksProof(connection: Connection, hello: Hello): boolean {
    const { admission, requiresProofs } = this.context
    const isExpected = requiresProofs || (admission !== undefined && hello.nonce !== undefined)
    return isExpected && connection.proof === undefined
  }

  /** Rejects an acceptor that shares no secret, with a goodbye so that it can log the cause. */
  private rejectAcceptor(connection: Connection, hello: Hello): void {
    const secrets = hello.nonce === undefined ? 'onlyHere' : 'differ'
    this.context.write(connection, encodeGoodbye(GoodbyeReason.unauthenticated))
    this.closeForBadInput(connection, 'unauthenticated', { peer: identityOf(hello), secrets })
  }

  private onOtherIncarnation(connection: Connection, hello: Hello): void {
    const target = connection.target!
    this.context.closeGracefully(connection, 'closing')
    const expected = connection.expected!
    const actual = peerHello(connection)
    this.context.emit({ type: 'identityChanged', address: target.address, expected, actual })
    this.dialler.onAnswer(target, hello.uid)
    target.unexpectedUid = hello.uid
    this.dialler.onFailure(connection, 'handshake')
  }

  private onExpectedAck(connection: Connection, hello: Hello): void {
    const target = connection.target!
    const peer = this.peers.ensure(hello.uid)
    const probed = target.probes.has(hello.uid)
    this.dialler.onAnswer(target, hello.uid)
    const healthy = peer.link !== undefined && peer.watch?.suspected !== true
    target.lastUid = hello.uid
    target.unexpectedUid = undefined
    // A probe must not replace a healthy link.
    if ((probed && healthy) || !this.links.wouldWin(peer, connection.dial, connection.dialUid)) {
      this.context.closeGracefully(connection, 'closing')
      return this.dialler.onDialDone(connection)
    }
    this.context.write(connection, encodeFrame(FrameKind.ready, connection.proof))
    connection.proof = undefined
    target.dialing = undefined
    target.linkedUid = hello.uid
    connection.hello = this.context.named(connection, hello)
    this.links.complete(connection, hello.advertised)
    this.dialler.schedule(target)
  }

  private onRefusal(connection: Connection, frame: Frame): void {
    const refusal = decodeRefusal(frame.body)
    if (refusal === undefined) return this.closeForBadInput(connection, 'frameTooShort')
    this.context.counters.refusedIn += 1
    this.context.closeGracefully(connection, 'closing')
    if (connection.lane !== undefined) {
      const isFromSelf = refusal.uid === this.context.uid && this.isProven(connection, frame.body)
      return this.lanes.onRefusal(connection, isFromSelf)
    }
    const { target } = connection
    // Treat an unknown reason from a newer version as `busy`, which is retried.
    const known = RefusalReason[refusal.reason]
    const reason = known === undefined || known === 'none' ? 'busy' : (known as RefusalName)
    const isProven = this.isProven(connection, frame.body)
    if (reason !== 'superseded') {
      const { address } = target!
      const trust = isProven ? {} : { isUnproven: true as const }
      this.context.emit({ type: 'refused', address, by: refusal.uid, reason, ...trust })
    }
    if (!isProven) return this.afterUnprovenRefusal(connection, reason, refusal)
    if (refusal.uid !== NO_UID) this.dialler.onAnswer(target!, refusal.uid)
    this.afterRefusal(connection, reason, refusal)
  }

  /** Whether the refusal is authenticated. Always true if no proofs are required. */
  private isProven(connection: Connection, body: Uint8Array): boolean {
    const { admission, requiresProofs } = this.context
    if (!requiresProofs) return true
    const proofs = decodeProofs(body, REFUSAL_STRUCT_BYTES)
    const struct = body.subarray(0, REFUSAL_STRUCT_BYTES)
    return proofs !== undefined && admission!.provesRefusal(connection.transcript!.hello, struct, proofs)
  }

  /**
   * Retries after an unauthenticated refusal, and infers nothing about who is at the address. The refusal may
   * be forged.
   */
  private afterUnprovenRefusal(connection: Connection, reason: RefusalName, refusal: RefusalBody): void {
    if (reason !== 'superseded') return this.dialler.onFailure(connection, 'handshake')
    const dialMax = connection.dial + CONTROL_LINK_LIMITS.unprovenDialStepMax
    this.dialler.onSuperseded(connection, NO_UID, Math.min(refusal.dial, dialMax))
  }

  private afterRefusal(connection: Connection, reason: RefusalName, refusal: RefusalBody): void {
    switch (reason) {
      case 'superseded':
        return this.dialler.onSuperseded(connection, refusal.uid, refusal.dial)
      case 'quarantined': {
        const { address } = connection.target!
        this.links.raiseQuarantinedBy(refusal.uid, address, refusal.detail)
        return this.dialler.onFinalRefusal(connection, refusal.uid)
      }
      case 'sameUid':
        return this.dialler.onFinalRefusal(connection, refusal.uid)
      default:
        return this.dialler.onFailure(connection, 'handshake')
    }
  }
}
