/** Generates the `traffic` scenario: each node sends small messages to a few fixed partners. */

import type { Uid } from '../../base/address.js'
import type { Membership } from '../../cluster/membership.js'
import type { Peer } from '../../messaging/messaging.js'

const TICK_MS = 10
const MESSAGE_BYTES = 100
/** Every node registers a handler for this topic. */
export const TRAFFIC_TOPIC = 'load'

export class Traffic {
  private timer: NodeJS.Timeout | undefined

  /** Replaces any earlier traffic. Restarted nodes neither send nor receive it. */
  start(
    nodes: Iterable<Membership>,
    perNodeSecond: number,
    partners: Readonly<Record<Uid, readonly Uid[]>>,
  ): void {
    clearInterval(this.timer)
    const bytes = new Uint8Array(MESSAGE_BYTES)
    const senders = [...nodes].map((node) => (partners[node.self.uid] ?? []).map((uid) => node.peer(uid)))
    const startedMs = performance.now()
    let done = 0
    this.timer = setInterval(() => {
      const due = Math.floor(((performance.now() - startedMs) / 1000) * perNodeSecond)
      for (; done < due; done++) for (const peers of senders) sendOne(peers, done, bytes)
    }, TICK_MS)
  }
}

/** Ignores send errors. The scenario reports the rates actually sent and received. */
function sendOne(peers: readonly Peer[], turn: number, bytes: Uint8Array): void {
  try {
    peers[turn % peers.length]?.send(TRAFFIC_TOPIC, bytes)
  } catch {
    // The partner is gone or its queue is full.
  }
}
