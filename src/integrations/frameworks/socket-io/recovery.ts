/**
 * Socket.IO's connection state recovery for one namespace. A disconnected client's session stays on its server
 * until some server claims it. A server that closes hands its sessions and log to another one; those of a
 * crashed server are lost, and their clients see `recovered === false`.
 */
import { randomBytes } from 'node:crypto'
import type { BroadcastOptions, Session } from 'socket.io-adapter'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { decodePacket, encodePacket } from './packet-codec.js'
import { type History, type LoggedPacket, PacketLog, type Stamp } from './packet-log.js'

export type SessionState = Omit<Session, 'missedPackets'>

/** Like the next two types, this is sent between servers, so its property names are part of the protocol. */
interface SavedSession extends SessionState {
  /** The wall-clock time at which it expires. */
  readonly untilMs: number
}

/** A claimed session, with the packets that its client has missed so far. */
export interface Claim {
  readonly session: SessionState
  readonly missed: History
}

/** The sessions of a closed server, and the history to which their offsets refer. */
export interface Archive {
  readonly sessions: readonly SavedSession[]
  readonly history: History
}

export interface EventPacket {
  readonly type: number
  readonly id?: number
  readonly data: unknown[]
}

const EVENT_PACKET = 2

/** Socket.IO replays neither volatile events nor those that expect an acknowledgement. */
export function isRecoverable(packet: EventPacket, { flags }: BroadcastOptions): boolean {
  return packet.type === EVENT_PACKET && packet.id === undefined && flags?.volatile === undefined
}

export function randomId(): string {
  return randomBytes(6).toString('base64url')
}

export class Recovery {
  readonly #log = new PacketLog(Date.now())
  /** By private session id, in order of expiry. */
  readonly #sessions = new Map<string, SavedSession>()
  #archives: { readonly sessions: Map<string, SavedSession>; readonly history: History }[] = []
  readonly #localOrigin = randomId()
  #localSequence = 0

  constructor(private readonly durationMs: number) {}

  /** Logs a broadcast, and returns it with the offset as its last argument, where clients expect it. */
  record(packet: EventPacket, { rooms, except }: BroadcastOptions, stamp: Stamp | undefined): EventPacket {
    const [origin, sequence] = stamp ?? [this.#localOrigin, ++this.#localSequence]
    const offset = `${origin}.${sequence}`
    const data = [...packet.data, offset]
    this.#log.append({
      offset,
      stamp,
      rooms: [...rooms],
      except: [...(except ?? [])],
      data: encodePacket(data),
    })
    return { ...packet, data }
  }

  persist(session: SessionState): void {
    this.#sessions.delete(session.pid)
    this.#sessions.set(session.pid, { ...session, untilMs: Date.now() + this.durationMs })
    this.#prune()
  }

  /** Removes a session. Returns undefined if it is not here, and null if it cannot be recovered from `offset`. */
  claim(pid: string, offset: string): Claim | null | undefined {
    this.#prune()
    const archive = this.#archives.find(({ sessions }) => sessions.has(pid))
    const sessions = archive?.sessions ?? this.#sessions
    const session = sessions.get(pid)
    if (session === undefined) return undefined
    sessions.delete(pid)
    const history = archive === undefined ? this.#log.history : this.#log.extend(archive.history)
    const at = history?.packets.findLastIndex((packet) => packet.offset === offset) ?? -1
    if (history === undefined || at < 0) return null
    const packets = history.packets.slice(at + 1).filter((packet) => isFor(session, packet))
    return { session, missed: { ...history, packets } }
  }

  /** Adds the packets that reached this server since the claim. Call it just before the socket is attached. */
  resume({ session, missed }: Claim): Session | null {
    const packets = this.#log
      .extend(missed)
      ?.packets.filter((packet) => isFor(session, packet) && !this.#log.expects(packet))
    if (packets === undefined) return null
    return { ...session, missedPackets: packets.map(({ data }) => decodePacket(data) as unknown[]) }
  }

  /** Returns everything that another server needs to recover the sessions that are held here. */
  handOver(): Archive[] {
    this.#prune()
    return [...this.#archives, { sessions: this.#sessions, history: this.#log.history }].flatMap(
      (archive) => {
        const history = this.#log.extend(archive.history)
        return history === undefined || archive.sessions.size === 0
          ? []
          : { sessions: [...archive.sessions.values()], history }
      },
    )
  }

  inherit({ sessions, history }: Archive): void {
    this.#archives.push({ sessions: new Map(sessions.map((session) => [session.pid, session])), history })
    this.#prune()
  }

  #prune(): void {
    const nowMs = Date.now()
    for (const sessions of [this.#sessions, ...this.#archives.map((archive) => archive.sessions)])
      for (const { pid, untilMs } of sessions.values()) {
        if (untilMs >= nowMs && sessions.size <= LIMITS.recoverySessionsMax) break
        sessions.delete(pid)
      }
    this.#archives = this.#archives
      .filter(({ sessions }) => sessions.size > 0)
      .slice(-LIMITS.recoveryArchivesMax)
  }
}

function isFor(session: SessionState, { rooms, except }: LoggedPacket): boolean {
  const isJoined = (room: string) => session.rooms.includes(room)
  return (rooms.length === 0 || rooms.some(isJoined)) && !except.some(isJoined)
}
