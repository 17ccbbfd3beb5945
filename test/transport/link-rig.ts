/** A PlaneRig with shortcuts for commands and for the peer's actions. */

import type { Address } from '../../src/base/address.js'
import type { DialFailure } from '../../src/transport/control/io.js'
import {
  encodeFrame,
  encodeHeartbeat,
  encodeRefusal,
  FrameKind,
  type RefusalReason,
} from '../../src/wire/frame.js'
import { PEER_ADDRESS, PEER_UID, PlaneRig } from './plane-rig.js'

export const OLDER_UID = '5f00000000000000'
export const LATER_UID = '6100000000000000'
export const ELSEWHERE: Address = { host: '10.0.0.3', port: 7000 }

export class LinkRig extends PlaneRig {
  private sequence = 0

  connect(uid?: string, address = PEER_ADDRESS): void {
    this.input({ type: 'connect', address, ...(uid === undefined ? {} : { uid }) })
  }

  disconnect(address = PEER_ADDRESS): void {
    this.input({ type: 'disconnect', address })
  }

  watch(uid = PEER_UID, address = PEER_ADDRESS): void {
    this.input({ type: 'watch', uid, address })
  }

  unwatch(uid = PEER_UID): void {
    this.input({ type: 'unwatch', uid })
  }

  probe(uid = PEER_UID, address = PEER_ADDRESS): void {
    this.input({ type: 'probe', uid, address })
  }

  quarantine(uid = PEER_UID): void {
    this.input({ type: 'quarantine', uid, reason: 'operator' })
  }

  /** A link that came in from a peer that advertises this address. */
  linkFrom(uid: string, advertised: Address, dial = 1): number {
    const connection = this.acceptHello(uid, dial, { advertised })
    this.data(connection, encodeFrame(FrameKind.ready))
    return connection
  }

  reset(connection: number): void {
    this.input({ type: 'closed', connection, how: 'reset' })
  }

  beat(connection: number, loopAgeMs = 0, sentMs = this.nowMs): void {
    this.sequence += 1
    const body = { sentUs: Math.round(sentMs * 1000), loopAgeMs, intervalMs: 1000 }
    this.data(connection, encodeHeartbeat(body, this.sequence, false))
  }

  get lastDial(): number {
    return this.dials.at(-1)!.connection
  }

  openDial(): number {
    this.input({ type: 'opened', connection: this.lastDial })
    return this.lastDial
  }

  failDial(reason: DialFailure = 'unreachable'): void {
    this.input({ type: 'failed', connection: this.lastDial, reason })
  }

  refuseDial(reason: RefusalReason, uid = PEER_UID, dial = 0): void {
    this.data(this.openDial(), encodeRefusal({ uid, reason, versionMin: 2, versionMax: 2, detail: 0, dial }))
  }

  /** Advances time until the condition holds. Returns the elapsed time, or undefined after 20 s. */
  until(holds: () => boolean): number | undefined {
    const fromMs = this.nowMs
    while (!holds()) {
      if (this.nowMs - fromMs > 20_000) return undefined
      this.pass(Math.max(0, this.plane.nextDeadline()! - this.nowMs))
    }
    return this.nowMs - fromMs
  }

  untilDial(): number | undefined {
    const { length } = this.dials
    return this.until(() => this.dials.length > length)
  }

  untilSuspicion(): number | undefined {
    const { length } = this.verdicts
    return this.until(() => this.verdicts.length > length)
  }

  get verdicts(): string[] {
    return this.eventsOf('suspicion').map(({ suspected, cause }) => (suspected ? cause : 'trusted'))
  }

  get outcomes(): string[] {
    return this.eventsOf('probed').map(({ outcome }) => outcome)
  }

  get downs(): string[] {
    return this.eventsOf('linkDown').map(({ reason }) => reason)
  }

  /** How a connection was closed from here, step by step. */
  endsOf(connection: number): string[] {
    return this.effects.flatMap((effect) =>
      (effect.type === 'destroy' || effect.type === 'closeGracefully') && effect.connection === connection
        ? [effect.type]
        : [],
    )
  }
}
