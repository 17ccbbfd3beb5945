/**
 * How a transport keeps a lease valid while event loops are slow (W2 in docs/internals/rules.md). Its control thread
 * pings the lease's witnesses, and theirs answer. Custom transports lack this, so it is no part of `Transport`.
 */
import type { Uid } from '../base/address.js'
import type { Transport } from './transport.js'

export interface PingPlan {
  /** Those that have a link are pinged. */
  readonly witnesses: readonly Uid[]
  /** The time until the first ping. */
  readonly delayMs: number
  readonly intervalMs: number
  /** An echo runs out this long after the sending of its ping. It is the same in all plans. */
  readonly echoMs: number
}

/** How long ago something happened on the links to one peer. It is infinite if it never did. */
export interface EchoAges {
  /** The sending of the last ping that the peer has echoed. */
  readonly echoedMs: number
  /** The arrival of the first echo of the current run, in which each echo arrived before the previous one ran out. */
  readonly runMs: number
  /** This node's last echo to the peer. It may be too short, but never too long. */
  readonly answeredMs: number
}

export interface Echoing {
  /** Replaces the previous plan. */
  planPings(plan: PingPlan): void
  /** Waits for the control thread. Returns the ages in the order of `uids`, or none once the transport has closed. */
  echoes(uids: readonly Uid[]): readonly EchoAges[]
}

/** A transport whose heartbeats depend on the event loop would only echo while a renewal is possible too. */
export function isEchoing(transport: Transport): transport is Transport & Echoing {
  return transport.reportsStalls && 'planPings' in transport
}
