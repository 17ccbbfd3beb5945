/** Application messages between nodes, as services send them: small, many, each to a few partners that stay the same. */
import type { Membership } from '../../cluster/membership.js'
import type { Uid } from '../../core/model/address.js'
import type { Peer } from '../../messaging/messaging.js'

const TICK_MS = 10
const MESSAGE_BYTES = 100
/** Every node handles it. */
export const TRAFFIC_TOPIC = 'load'

export class Traffic {
  private timer: NodeJS.Timeout | undefined

  /** Replaces what was asked for before. Nodes that end, and those whose partners have ended, send no more. */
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

/** What cannot be sent is not sent: messages are counted where they arrive. */
function sendOne(peers: readonly Peer[], turn: number, bytes: Uint8Array): void {
  try {
    peers[turn % peers.length]?.send(TRAFFIC_TOPIC, bytes)
  } catch {
    // The partner is gone, or takes less than is sent.
  }
}
