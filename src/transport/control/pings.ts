/**
 * The pings of a lease holder, and the echoes of its witnesses (W2 in docs/internals/rules.md). The control plane only
 * keeps their times, and decides nothing. `native/core/control_plane_ping.cc` is the C++ equivalent.
 */
import type { Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { encodeFrame, FrameKind } from '../../wire/frame.js'
import type { EchoAges, PingPlan } from '../echoes.js'
import { CONTROL_LINK_LIMITS } from '../limits.js'
import type { Connection } from './connection.js'
import { PeerRecord, type PeerTable } from './peers.js'
import type { PlaneContext } from './plane-context.js'

export class Pings {
  #plan: PingPlan = { witnesses: [], delayMs: 0, intervalMs: 0, echoMs: 0 }
  readonly #deadline = new Deadline(() => this.#ping())

  constructor(
    private readonly context: PlaneContext,
    private readonly peers: PeerTable,
  ) {}

  plan(plan: PingPlan): void {
    const { deadlines, nowMs } = this.context
    this.#plan = plan
    if (plan.witnesses.length === 0) deadlines.clear(this.#deadline)
    else deadlines.set(this.#deadline, nowMs + plan.delayMs)
  }

  onPing(connection: Connection): void {
    // A peer that pings without reading must not fill the outbox.
    if (connection.phase !== 'linked' || connection.hasUnsentPong) return
    connection.peer!.answeredAtMs = this.context.nowMs
    this.context.write(connection, encodeFrame(FrameKind.pong))
    connection.notePongQueued()
  }

  onPong(connection: Connection): void {
    const [peer, sentAtMs, { nowMs }] = [connection.peer!, connection.pingedAtMs, this.context]
    if (connection.phase !== 'linked' || sentAtMs === undefined) return
    connection.pingedAtMs = undefined
    // Safety: a run begins at an arrival. The ping may have been under way during a silence that the witness reported.
    if (nowMs >= peer.echoedAtMs + this.#plan.echoMs) peer.runSinceMs = nowMs
    peer.echoedAtMs = sentAtMs
  }

  agesOf(uid: Uid, nowMs: number): EchoAges {
    const { echoedAtMs, runSinceMs, answeredAtMs } = this.peers.get(uid) ?? new PeerRecord(uid)
    const answeredMs = nowMs - Math.max(answeredAtMs, this.peers.forgottenAnswerAtMs)
    return { echoedMs: nowMs - echoedAtMs, runMs: nowMs - runSinceMs, answeredMs }
  }

  #ping(): void {
    const { context } = this
    for (const uid of this.#plan.witnesses) {
      const link = this.peers.get(uid)?.link
      // A holder that cannot receive stops pinging, so that its witnesses find it silent.
      if (link === undefined || link.pingedAtMs !== undefined) continue
      link.pingedAtMs = context.nowMs
      context.write(link, encodeFrame(FrameKind.ping))
    }
    const intervalMs = Math.max(this.#plan.intervalMs, CONTROL_LINK_LIMITS.beatIntervalMinMs)
    context.deadlines.set(this.#deadline, context.nowMs + intervalMs)
  }
}
