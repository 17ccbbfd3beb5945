/**
 * Hello, helloAck, ready: who may become a link or a data lane. Both roles check a hello alike; the acceptor answers
 * what it does not take with a refusal, the dialler closes.
 */
import { NO_UID, type Uid } from '../../core/model/address.js'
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

/** Why a hello is not taken; the same names refuse and count. */
type HelloFault = 'versionUnsupported' | 'clusterMismatch' | 'sameUid' | 'unauthenticated' | 'quarantined'

/** A hello that came in, as it was read and as it was on the wire. */
interface Asked {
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

  /** A dial has connected: our hello goes out. */
  onOpened(connection: Connection): void {
    const { context } = this
    if (connection.lane === undefined) this.drawDial(connection)
    connection.phase = 'helloSent'
    const hello = encodeHelloBody(context.ownHello(connection, connection.address!))
    if (context.admission !== undefined) connection.transcript = { hello, ack: NO_BYTES }
    context.write(connection, encodeFrame(FrameKind.hello, hello))
  }

  /** A frame to an acceptor that has answered nothing yet; its magic and CRC are right. */
  onHelloFrame(connection: Connection, frame: Frame): void {
    if (frame.kind !== FrameKind.hello) return this.closeForBadInput(connection, 'unexpectedFrame')
    const hello = decodeHello(frame.body)
    if (hello === undefined) {
      this.context.countBadInput(connection, 'badHello')
      return this.refuse(connection, 'malformed')
    }
    const asked = { hello, body: frame.body }
    const canProve = this.context.admission === undefined || hello.nonce !== undefined
    const fault = this.faultOf(connection, hello, () => canProve)
    if (fault !== undefined) {
      const isStranger = fault === 'unauthenticated' && !canProve
      this.context.countBadInput(
        connection,
        fault,
        isStranger ? { peer: identityOf(hello), secrets: 'onlyHere' } : undefined,
      )
      return this.refuse(connection, fault, asked)
    }
    // Nothing is noted of an incarnation before it is complete: anybody could fill the table, or use up dial numbers, with hellos.
    const isLink = hello.lane === undefined
    if (isLink && !this.links.wouldWin(this.peers.get(hello.uid), hello.dial, hello.uid)) {
      return this.refuse(connection, 'superseded', asked)
    }
    connection.hello = hello
    connection.lane = hello.lane
    connection.dial = hello.dial
    connection.dialUid = hello.uid
    connection.phase = 'awaitReady'
    this.acknowledge(connection, frame.body, hello)
  }

  /**
   * A frame to an acceptor that waits for `ready`. Only now is the handshake complete on this side: a dialler that
   * gave up meanwhile, because we were stopped, say, must not replace a link that lives.
   */
  onReadyFrame(connection: Connection, frame: Frame): void {
    switch (frame.kind) {
      case FrameKind.ready:
        return this.onReady(connection, frame)
      case FrameKind.quarantined: {
        // With secrets it would have to be believed of somebody who has proved nothing.
        const isAmiss = this.context.admission !== undefined || connection.lane !== undefined
        if (isAmiss) return this.closeForBadInput(connection, 'unexpectedFrame')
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

  /** The acceptor's answer to a dialler. */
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
   * Says why, then closes; with a proof where the hello that was asked with allows for one. The dial number lets a superseded dialler
   * overtake the link that it did not know of.
   */
  refuse(connection: Connection, name: RefusalName, asked?: Asked): void {
    const { context } = this
    const uid = asked?.hello.uid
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
    const isProven = admission !== undefined && asked?.hello.nonce !== undefined
    const prove = (struct: Uint8Array) => appendProofs(struct, admission!.refusalProofs(asked!.body, struct))
    context.counters.refusedOut += 1
    context.write(connection, encodeRefusal(refusal, isProven ? prove : undefined))
    context.closeGracefully(connection, 'closing')
  }

  /** Numbers a dial of a control link. */
  private drawDial(connection: Connection): void {
    const dial = nextDial(this.dialler.dialMaxFor(connection))
    connection.dial = dial
    // Noted before the answer: should this one fail half-way, the other side may know its number already.
    if (connection.expected !== undefined) this.peers.get(connection.expected)?.noteDial(dial)
  }

  private acknowledge(connection: Connection, helloBody: Uint8Array, hello: Hello): void {
    const { context } = this
    const { admission } = context
    let ack = encodeHelloBody(context.ownHello(connection, hello.dialed))
    if (admission !== undefined) {
      // A copy: the view would keep the whole receive buffer until `ready` comes.
      connection.transcript = { hello: helloBody.slice(), ack }
      ack = appendProofs(ack, admission.acceptorProofs(connection.transcript))
    }
    context.write(connection, encodeFrame(FrameKind.helloAck, ack))
  }

  private onReady(connection: Connection, frame: Frame): void {
    const { admission } = this.context
    const { transcript } = connection
    connection.transcript = undefined
    if (admission !== undefined && !admission.admits(transcript!, frame.body)) {
      this.context.countBadInput(connection, 'unauthenticated')
      return this.refuse(connection, 'unauthenticated')
    }
    if (connection.lane === undefined) this.links.complete(connection)
    else this.lanes.complete(connection)
  }

  /** Whether an ack proves that its sender knows one of our secrets; then our own proof is made. */
  private answersProof(connection: Connection, ackBody: Uint8Array, answer: AckProofs | undefined): boolean {
    const { admission } = this.context
    if (admission === undefined) return true
    if (answer === undefined) return false
    const { hello } = connection.transcript!
    const transcript = { hello, ack: ackBody.subarray(0, answer.coveredBytes) }
    connection.proof = admission.diallerProof(transcript, answer.proofs)
    return connection.proof !== undefined
  }

  /** In the order of the page: what a peer is told first must not depend on which implementation it meets. */
  private faultOf(connection: Connection, hello: Hello, isAdmitted: () => boolean): HelloFault | undefined {
    const { options } = this.context
    const overlaps = hello.versionMin <= PROTOCOL_VERSION_MAX && hello.versionMax >= PROTOCOL_VERSION_MIN
    if (!overlaps) return 'versionUnsupported'
    if (hello.cluster !== options.identity.cluster) return 'clusterMismatch'
    if (hello.uid === this.context.uid) return 'sameUid'
    const isKnown = isAdmitted() && options.authorize?.(connection.id, hello) !== false
    if (!isKnown) return 'unauthenticated'
    return this.peers.quarantineReason(hello.uid) === undefined ? undefined : 'quarantined'
  }

  private onAck(connection: Connection, frame: Frame): void {
    if (!hasHelloMagic(frame.body)) return this.closeForBadInput(connection, 'badMagic')
    const hello = decodeHello(frame.body)
    const isAnswer = hello?.dial === connection.dial && hello.lane === connection.lane
    const answer = hello?.nonce === undefined ? undefined : decodeAckProofs(frame.body)
    // Without secrets nobody looks at what follows the names.
    const isCutShort =
      this.context.admission !== undefined && hello?.nonce !== undefined && answer === undefined
    if (hello === undefined || !isAnswer || isCutShort) return this.closeForBadInput(connection, 'badHello')
    const fault = this.faultOf(connection, hello, () => this.answersProof(connection, frame.body, answer))
    if (fault === 'quarantined' && connection.target !== undefined) {
      const { target } = connection
      // It hears of its quarantine when it dials us. A probe tells it, too: it may know nobody here, and never dial.
      if (connection.lane === undefined && target.probes.size > 0) this.tellQuarantined(connection, hello.uid)
      this.context.countBadInput(connection, fault)
      this.context.closeGracefully(connection, 'closing')
      this.dialler.onAnswer(target, hello.uid)
      return this.dialler.onFinalRefusal(connection, hello.uid)
    }
    const isStranger = fault === 'unauthenticated' && this.lacksProof(connection)
    if (isStranger) return this.turnAway(connection, hello)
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

  /** Behind `ready`, since with secrets only a link is believed. Here it never becomes one. */
  private tellQuarantined(connection: Connection, uid: Uid): void {
    const reason = QuarantineReason[this.peers.quarantineReason(uid)!]
    this.context.write(connection, encodeFrame(FrameKind.ready, connection.proof))
    this.context.write(connection, encodeQuarantined(uid, reason))
  }

  private lacksProof(connection: Connection): boolean {
    return this.context.admission !== undefined && connection.proof === undefined
  }

  /** Leaves an acceptor that shares no secret with us. It is told so: by itself it could not know why nobody comes. */
  private turnAway(connection: Connection, hello: Hello): void {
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
    target.metInstead = hello.uid
    this.dialler.onFailure(connection, 'handshake')
  }

  private onExpectedAck(connection: Connection, hello: Hello): void {
    const target = connection.target!
    const peer = this.peers.ensure(hello.uid)
    const probed = target.probes.has(hello.uid)
    this.dialler.onAnswer(target, hello.uid)
    const healthy = peer.link !== undefined && peer.watch?.suspected !== true
    target.lastUid = hello.uid
    target.metInstead = undefined
    // A probe asks; it does not replace a link that works.
    if ((probed && healthy) || !this.links.wouldWin(peer, connection.dial, connection.dialUid)) {
      this.context.closeGracefully(connection, 'closing')
      return this.dialler.onDialDone(connection)
    }
    this.context.write(connection, encodeFrame(FrameKind.ready, connection.proof))
    connection.proof = undefined
    target.dialing = undefined
    this.links.complete(connection)
    this.dialler.schedule(target)
  }

  private onRefusal(connection: Connection, frame: Frame): void {
    const refusal = decodeRefusal(frame.body)
    if (refusal === undefined) return this.closeForBadInput(connection, 'frameTooShort')
    this.context.counters.refusedIn += 1
    this.context.closeGracefully(connection, 'closing')
    if (connection.lane !== undefined) return this.lanes.onFailure(connection, 'handshake')
    const { target } = connection
    // Later versions may have more reasons; what is unknown is retried, as the mildest one is.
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

  /** Whether a refusal is from somebody who knows one of our secrets, and answers our hello. Without secrets everybody is believed. */
  private isProven(connection: Connection, body: Uint8Array): boolean {
    const { admission } = this.context
    if (admission === undefined) return true
    const proofs = decodeProofs(body, REFUSAL_STRUCT_BYTES)
    const struct = body.subarray(0, REFUSAL_STRUCT_BYTES)
    return proofs !== undefined && admission.provesRefusal(connection.transcript!.hello, struct, proofs)
  }

  /** A stranger's, or that of a member of a version without proofs: the dial is repeated, and nothing is concluded of who lives there. */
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
