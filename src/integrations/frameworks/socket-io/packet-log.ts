/**
 * The recent broadcasts of one namespace on one server, for connection state recovery.
 *
 * Every server receives every broadcast, in order per sender, but servers interleave senders differently. A
 * client's offset is therefore looked up in the log of the server that it was connected to. The result has a
 * version vector, from which any other server can continue with its own log.
 *
 * The property names of these types are part of the protocol.
 */
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'

/** Identifies a broadcast: its sender, the sender's sequence number, and its wall-clock time. */
export type Stamp = readonly [origin: string, sequence: number, atMs: number]

export interface LoggedPacket {
  readonly offset: string
  /** Absent for local broadcasts. Only their own log replays these. */
  readonly stamp?: Stamp | undefined
  readonly rooms: readonly string[]
  readonly except: readonly string[]
  /** The encoded event. The application may modify the objects that it has emitted. */
  readonly data: Uint8Array
}

/** A sequence of packets, and how far it reaches. */
export interface History {
  readonly packets: readonly LoggedPacket[]
  /** The last sequence number covered for each sender. */
  readonly vector: readonly (readonly [origin: string, sequence: number])[]
  /** When its log began. Earlier packets of senders that are not in `vector` predate all of its sessions. */
  readonly sinceMs: number
}

export class PacketLog {
  readonly #packets: LoggedPacket[] = []
  readonly #vector = new Map<string, number>()
  /** The stamp of the last packet evicted for each sender. */
  readonly #evicted = new Map<string, Stamp>()
  #bytes = 0

  constructor(private readonly sinceMs: number) {}

  get history(): History {
    return { packets: this.#packets, vector: [...this.#vector], sinceMs: this.sinceMs }
  }

  append(packet: LoggedPacket): void {
    this.#packets.push(packet)
    this.#bytes += packet.data.length
    if (packet.stamp !== undefined) setRecent(this.#vector, packet.stamp[0], packet.stamp[1])
    while (this.#packets.length > LIMITS.recoveryPacketsMax || this.#bytes > LIMITS.recoveryBytesMax) {
      const { data, stamp } = this.#packets.shift()!
      this.#bytes -= data.length
      if (stamp !== undefined) setRecent(this.#evicted, stamp[0], stamp)
    }
  }

  /** Continues another server's history with this log. Returns undefined if packets in between are missing. */
  extend({ packets, vector, sinceMs }: History): History | undefined {
    const covered = new Map(vector)
    const isNew = ([origin, sequence, atMs]: Stamp) =>
      covered.has(origin) ? sequence > covered.get(origin)! : atMs >= sinceMs
    if ([...this.#evicted.values()].some(isNew)) return undefined
    const all = [...packets]
    for (const packet of this.#packets) {
      if (packet.stamp === undefined || !isNew(packet.stamp)) continue
      const [origin, sequence] = packet.stamp
      if (sequence > (covered.get(origin) ?? sequence) + 1) return undefined
      covered.set(origin, sequence)
      all.push(packet)
    }
    return { packets: all, vector: [...covered], sinceMs }
  }

  /** True if the packet is still in transit to this server, which will then deliver it as a normal broadcast. */
  expects({ stamp }: LoggedPacket): boolean {
    return stamp !== undefined && stamp[1] > (this.#vector.get(stamp[0]) ?? stamp[1])
  }
}

/** Sets an entry, and evicts the least recently set one above the limit. */
function setRecent<T>(map: Map<string, T>, origin: string, value: T): void {
  map.delete(origin)
  map.set(origin, value)
  if (map.size > LIMITS.recoveryOriginsMax) map.delete(map.keys().next().value!)
}
