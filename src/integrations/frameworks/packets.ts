/** Sends and receives the one-way packets of an adapter. */
import type { Uid } from '../../base/address.js'
import type { Sender } from '../../messaging/messaging.js'
import { outsideTurns } from '../../messaging/turns/running-turn.js'
import type { Cluster } from '../../node/skein-node.js'
import { pacedSend } from './paced-send.js'

export interface Receiver {
  /** Receives a packet as borrowed bytes. */
  deliver(bytes: Uint8Array, from: Sender): void
  /** Receives the errors that `deliver` throws. */
  onError(error: unknown): void
}

/**
 * Returns and throws like `pacedSend`. `bytes` must not be modified afterwards. No unit's handler holds the packet,
 * because it may be a request that the handler awaits.
 */
export function sendPacket(
  cluster: Cluster,
  to: Uid,
  topic: string,
  bytes: Uint8Array,
): Promise<void> | undefined {
  return outsideTurns(() => pacedSend(cluster, to, bytes.length, () => cluster.send(to, topic, bytes)))
}

/** Registers the handler of a topic and returns a function that removes it. Throws like `cluster.handle`. */
export function receivePackets(cluster: Cluster, topic: string, receiver: Receiver): () => void {
  return cluster.handle(topic, (bytes, { from }) => {
    try {
      receiver.deliver(bytes, from)
    } catch (error) {
      receiver.onError(error)
    }
  })
}
