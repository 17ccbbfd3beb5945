/**
 * Everything that exists only so that this release can run beside 0.8.0. The release after this one deletes the
 * file, and sets `PROTOCOL_VERSION_MIN` to 2. See "What 0.8.0 must still receive" in docs/internals/protocol.md.
 */
import type { Uid, UniqueAddress } from '../base/address.js'
import type { Input } from '../membership/model/machine-io.js'
import type { Message } from '../membership/model/messages.js'
import { DataFlag } from './generated/data-flag.js'

/** A member of 0.8.0 asks the others on this topic which features they have. */
export const FEATURES_TOPIC = 'skein:snapshots:reads-changes'

/**
 * Without the first name, 0.8.0 starts new units at the Redis keys without `keyPrefix`. Without the second, it
 * stops reporting a missing arbiter.
 */
export const FEATURES_RESPONSE = 'redisKeyPrefix accessChecks'

/** The flags of every `resume`. For each missing one, 0.8.0 turns off a feature of the lane. */
export const RESUME_FLAGS =
  DataFlag.first |
  DataFlag.reassignsTopics |
  DataFlag.flowControl |
  DataFlag.sessionFailures |
  DataFlag.handlerReports |
  DataFlag.lateAcks

/** The handshake does not tell 0.8.0 from earlier releases. Up to 0.5.0, they omit a flag in their `resume`. */
export function isSupportedResume(flags: number): boolean {
  return (flags & RESUME_FLAGS) === RESUME_FLAGS
}

const UPGRADE_STEP = 'runs a release before 0.8.0; upgrade it to 0.8.0 first, or stop the whole cluster'

/** Why a call to such a peer fails. */
export const UNSUPPORTED_PEER = { kind: 'lasting', text: `it ${UPGRADE_STEP}` } as const

export function unsupportedPeerText(peer: string): string {
  return `${peer} is refused, because it ${UPGRADE_STEP}`
}

/**
 * 0.8.0 tells by these topics whether a member has an arbiter, so that cannot be a shared setting yet. The next release
 * keeps the first topic, and adds a line to `configurationOf`.
 */
export const AUTHORITY_TOPICS = { quorum: 'skein:authority', arbiter: 'skein:authority:arbiter' } as const

/** A member of 0.8.0 serves this topic once its cluster has a unit, a lock or an election. */
const WORK_TOPIC = 'skein:may-run'

/** Why two nodes cannot be in one cluster. */
interface Conflict {
  /** For this node, about a member. */
  readonly here: string
  /** For a joiner, which prints them as the lines of a `configuration`. */
  readonly there: readonly string[]
  /** The peer's cluster may run the same work, so this node's cluster must notice it (A7a). */
  readonly isRival?: true
}

const UNSUPPORTED: Conflict = { here: UNSUPPORTED_PEER.text, there: [unsupportedPeerText('this node')] }

export const ARBITER_STEP =
  'Give all members the same `arbiter`, or none. To change that, stop all of them first'
const OTHER_ARBITER: Conflict = {
  here: `only one of the two has an arbiter. ${ARBITER_STEP}`,
  there: [`only one of this node and the cluster has an arbiter. ${ARBITER_STEP}`],
}

const WITHOUT_LEASES: Conflict = {
  here:
    'it runs 0.8.0 without leases, so units and locks could have two owners beside this release. ' +
    'Either stop all nodes, and start all on this release. Or first roll 0.8.0 to `downing: keepMajority({ stableAfterMs: 600_000 }), ' +
    "failoverAfterMs: 20_000, rejoin: true, compatibilityCheck: 'warn'`, and down no member meanwhile. " +
    'When `skein explain` shows a quorum, roll to this release without those options',
  there: [
    'the units and locks of this cluster need leases, which this node lacks. Give it `downing: keepMajority()` like the members, or stop all of them first',
  ],
  isRival: true,
}

/** Continues the text of a refused join. */
export function defaultDowningHint(detail: string): string {
  if (!/there .*downing=manual/.test(detail)) return ''
  return ". In 0.8.0, the default was manual(). To upgrade such a cluster node by node, pass `compatibilityCheck: 'warn'` or `downing: manual()`"
}

interface HeldMessage {
  pass(): void
  refuse(conflict: Conflict): void
}

interface ScreenedPeer {
  readonly peer: UniqueAddress
  /** Set during a probe. */
  held?: HeldMessage[] | undefined
}

type ProbeAnswer = 'served' | 'missing' | 'unsupported' | 'unknown'

export interface JoinScreenPorts {
  isInside(): boolean
  /** Whether this node has a handler. */
  serves(topic: string): boolean
  /** Whether this node takes part in units, locks or elections. */
  runsWork(): boolean
  /** Sends an empty request, which opens a lane. Never rejects. */
  probe(peer: UniqueAddress, topic: string, timeoutMs: number): Promise<ProbeAnswer>
  submit(input: Input): void
  send(to: Uid, message: Message): void
  /** This node was about to ask for admission, but cannot be in that member's cluster. */
  onOffer(member: UniqueAddress, why: string): void
}

const PROBE_TIMEOUT_MS = 2000
const HELD_MAX = 64
const REFUSED_MAX = 1024

/**
 * Keeps unsupported releases out of the membership, and nodes that cannot share exclusive work with it. Only a lane
 * reveals them, and a join needs none. So a request for admission waits for a probe, if the peer has protocol version
 * 1 or this node has an arbiter.
 *
 * The search for a cluster never waits. A seed that heard a member too late would found a second cluster.
 */
export class JoinScreen {
  /** The linked peers that have yet to pass a probe. */
  readonly #peers = new Map<Uid, ScreenedPeer>()
  /** The latest refused incarnations. A refused lane also closes its link, so the verdict must outlast that. */
  readonly #refused: Uid[] = []

  constructor(private readonly ports: JoinScreenPorts) {}

  /** Sees each input in order, a `linkUp` with its version. True if the screen has taken the input. */
  holdsInput(input: Input, protocolVersion: number): boolean {
    if (input.type === 'message') return this.#holdsReceived(input)
    if (input.type === 'linkDown') this.#peers.delete(input.uid)
    else if (input.type === 'linkUp' && !this.#peers.has(input.peer.uid)) {
      const needsProbe = protocolVersion === 1 || this.ports.serves(AUTHORITY_TOPICS.arbiter)
      if (needsProbe) this.#peers.set(input.peer.uid, { peer: input.peer })
    }
    return false
  }

  /** True if the screen has taken a message that this node sends. */
  holdsMessage(to: Uid, message: Message): boolean {
    const entry = this.#peers.get(to)
    if (entry === undefined) return false
    const { send, onOffer } = this.ports
    if (message.type === 'join')
      return this.#hold(entry, {
        pass: () => send(to, message),
        refuse: ({ here }) => onOffer(entry.peer, here),
      })
    // Speed: the probe runs while the question and its answer travel.
    if (message.type === 'initJoin') this.#heldFor(entry)
    return false
  }

  #holdsReceived(input: Extract<Input, { type: 'message' }>): boolean {
    const entry = this.#peers.get(input.from)
    if (entry === undefined) return false
    const { isInside, submit, send } = this.ports
    const { type } = input.message
    const pass = () => submit(input)
    const refuse = ({ there }: Conflict) =>
      send(input.from, { type: 'joinRefused', reason: 'incompatibleConfiguration', configuration: there })
    if (type === 'join') return this.#hold(entry, { pass, refuse })
    // Safety: a member would give up its cluster for one that it cannot join.
    if (type === 'initJoinAck' && isInside())
      return this.#hold(entry, { pass, refuse: ({ isRival }) => isRival && pass() })
    if (type === 'initJoin') this.#heldFor(entry)
    return false
  }

  /** Beyond `HELD_MAX` a message is lost, and its sender repeats it. */
  #hold(entry: ScreenedPeer, message: HeldMessage): true {
    const held = this.#heldFor(entry)
    if (held.length < HELD_MAX) held.push(message)
    return true
  }

  /** Starts a probe, unless one is running. */
  #heldFor(entry: ScreenedPeer): HeldMessage[] {
    if (entry.held === undefined) {
      entry.held = []
      void this.#probe(entry, entry.held)
    }
    return entry.held
  }

  async #probe(entry: ScreenedPeer, held: readonly HeldMessage[]): Promise<void> {
    const { peer } = entry
    const wasRefused = this.#refused.includes(peer.uid)
    const verdict = await (wasRefused ? UNSUPPORTED : this.#judge(peer))
    entry.held = undefined
    if (typeof verdict === 'object') {
      if (verdict === UNSUPPORTED && !wasRefused && this.#refused.push(peer.uid) > REFUSED_MAX)
        this.#refused.shift()
      for (const message of held) message.refuse(verdict)
    } else if (this.#peers.get(peer.uid) === entry) {
      if (verdict === 'supported') this.#peers.delete(peer.uid)
      // Liveness: the messages also pass without a verdict. A fenced member reads no lane, but must find its cluster.
      for (const message of held) message.pass()
    }
  }

  async #judge(peer: UniqueAddress): Promise<Conflict | 'supported' | 'unknown'> {
    const { serves, runsWork } = this.ports
    const { quorum, arbiter } = AUTHORITY_TOPICS
    const [own, other] = serves(arbiter) ? [arbiter, quorum] : [quorum, arbiter]
    const served = new Set<string>()
    let answer = await this.#ask(peer, [own], served)
    if (answer === 'served' && serves(own) && !served.has(own))
      answer = await this.#ask(peer, [other, WORK_TOPIC], served)
    if (answer === 'unsupported') return UNSUPPORTED
    if (answer === 'unknown') return 'unknown'
    // A member without services has no features, and runs no work.
    if (answer === 'missing' || served.has(own) || !serves(own)) return 'supported'
    if (served.has(other)) return OTHER_ARBITER
    return served.has(WORK_TOPIC) || runsWork() ? WITHOUT_LEASES : 'supported'
  }

  /**
   * Adds the topics that the peer serves to `served`. A joiner holds back a request that has no handler. But it
   * answers the others in order, so the answer to a last request ends the wait.
   */
  #ask(peer: UniqueAddress, topics: readonly string[], served: Set<string>): Promise<ProbeAnswer> {
    const { probe } = this.ports
    for (const topic of topics)
      void probe(peer, topic, PROBE_TIMEOUT_MS).then((answer) => answer === 'served' && served.add(topic))
    return probe(peer, FEATURES_TOPIC, PROBE_TIMEOUT_MS)
  }
}

/**
 * The content of the marker that a store gets before its first saved change. Without that marker, 0.8.0 assumes
 * after a rollback that a corrupt store has lost no change, and restores older states without waiting for an
 * intact copy. This release writes the marker, and decides nothing by it.
 */
export const CHANGES_MARKER_NOTE = 'This folder marks a store with saved changes. Do not delete it.\n'

/**
 * A transport that listens sends this byte on each link that it has dialled. Without it, 0.8.0 first dials the
 * advertised address of the caller, which may be out of reach.
 */
export const DIAL_BACK_OFFER = 0

/** Part of every broadcast question. Without it, 0.8.0 omits the properties of a handler's error. */
export const QUESTION_FIELDS = { wantsDetails: true } as const

/** The faults in a member's record of its waits. 0.8.0 writes some of them under a second key. */
export function faultsIn(record: { readonly faults: unknown; readonly moreFaults?: unknown }): unknown[] {
  return [record.moreFaults, record.faults].flat()
}

/** The field `reply` of a join request. Without it, 0.8.0 assumes that the joiner cannot retry with a higher uid. */
export const JOIN_REPLY_FLAG = true

/** 0.8.0 rejects the answer of a contact point that lacks this key. */
export const CONTACT_ANSWER_EXTRAS = { founder: null } as const

/**
 * Part of each call and status of the authority. Without `rules`, 0.8.0 switches the cluster to the basic rules.
 * It rejects a message without the other two.
 */
export const AUTHORITY_EXTRAS = { rules: 2, areAllLeased: true, usesMargins: false } as const

/** Part of each report of units. 0.8.0 rejects a report without these lists. */
export const REPORT_EXTRAS = { mourned: [], refusals: [] } as const

/** A member of 0.8.0 that uses locks offers to host their table as a unit. The coordinator hosts it instead. */
export const isObsoleteOffer = (group: string): boolean => group === 'skein:locks'

/**
 * The JSON of a value that JSON changes. 0.8.0 reads only that, and a sender cannot know who will read a payload: a
 * delegate may forward it, and a durable outbox may open after a rollback. So such a value travels as its JSON, with
 * annotations that 0.8.0 skips. Undefined for a `bigint` or a cycle, which no program for 0.8.0 sends. The value then
 * travels in the structured encoding alone, as all of them can once this file is gone.
 */
export function compatibleJsonOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value)
  } catch {
    return undefined
  }
}

/** The adapters of 0.8.0 send a packet above 64 KiB on a topic with this prefix, and a marker for its place. */
export const MARKED_TOPICS = 'large/'
/** A marker or body starts with its kind, followed by the 32-bit number that pairs the two. */
const MARKER = 0
const MARKED_HEAD_BYTES = 5
/** Beyond these limits, the packets of a sender stop waiting, and may lose their order. */
export const MARKED_LIMITS = { waitMs: 10_000, bytesMax: 128 * 1024 * 1024, packetsMax: 262_144 } as const

interface AdapterPorts<From> {
  handle(topic: string, handler: (bytes: Uint8Array, context: { readonly from: From }) => void): () => void
  /** Must not throw. */
  deliver(bytes: Uint8Array, from: From): void
  /** Binds a task to the current async context. */
  bind(task: () => void): () => void
  startTimer(task: () => void, delayMs: number): { refresh(): void; close(): void }
}

/** Handles the packets of an adapter, also those that 0.8.0 has marked. Returns a function that ends this. */
export function handleAdapterTopic<From extends { readonly uid: Uid }>(
  topic: string,
  ports: AdapterPorts<From>,
): () => void {
  const buffers = new Map<Uid, MarkedPackets>()
  const hold = (borrowed: Uint8Array, from: From): HeldPacket => {
    const bytes = new Uint8Array(borrowed)
    return { length: bytes.length, deliver: ports.bind(() => ports.deliver(bytes, from)) }
  }
  const removePlain = ports.handle(topic, (bytes, { from }) => {
    const buffer = buffers.size === 0 ? undefined : buffers.get(from.uid)
    if (buffer === undefined) ports.deliver(bytes, from)
    else buffer.add(hold(bytes, from))
  })
  const removeMarked = ports.handle(MARKED_TOPICS + topic, (bytes, { from }) => {
    const number = new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(1, true)
    const buffer = buffers.get(from.uid) ?? new MarkedPackets(ports, () => buffers.delete(from.uid))
    buffers.set(from.uid, buffer)
    if (bytes[0] === MARKER) buffer.add(number)
    else buffer.addBody(number, hold(bytes.subarray(MARKED_HEAD_BYTES), from))
  })
  return () => {
    removePlain()
    removeMarked()
    for (const buffer of [...buffers.values()]) buffer.release()
  }
}

interface HeldPacket {
  readonly length: number
  deliver(): void
}

/** Holds one sender's packets while a marker waits for its body, or a body for its marker. */
class MarkedPackets {
  /** Packets and marker numbers in send order. */
  readonly #queue = new Set<HeldPacket | number>()
  readonly #bodies = new Map<number, HeldPacket>()
  #bytes = 0
  readonly #timer

  constructor(
    ports: Pick<AdapterPorts<unknown>, 'startTimer'>,
    private readonly onEmpty: () => void,
  ) {
    this.#timer = ports.startTimer(() => this.release(), MARKED_LIMITS.waitMs)
  }

  add(entry: HeldPacket | number): void {
    this.#queue.add(entry)
    if (typeof entry !== 'number') this.#bytes += entry.length
    this.#advance()
  }

  addBody(number: number, body: HeldPacket): void {
    this.#bodies.set(number, body)
    this.#bytes += body.length
    this.#advance()
  }

  /** Delivers everything, even out of order. The sender reports a lost marker or body as a dead letter. */
  release(): void {
    const packets = [...[...this.#queue].map((entry) => this.#take(entry)), ...this.#bodies.values()]
    this.#queue.clear()
    this.#bodies.clear()
    this.#timer.close()
    this.onEmpty()
    for (const packet of packets) packet?.deliver()
  }

  #advance(): void {
    for (const entry of this.#queue) {
      const packet = this.#take(entry)
      if (packet === undefined) break
      if (typeof entry === 'number') this.#timer.refresh()
      this.#queue.delete(entry)
      this.#bytes -= packet.length
      packet.deliver()
    }
    const count = this.#queue.size + this.#bodies.size
    if (count === 0 || count > MARKED_LIMITS.packetsMax || this.#bytes > MARKED_LIMITS.bytesMax)
      this.release()
  }

  #take(entry: HeldPacket | number): HeldPacket | undefined {
    if (typeof entry !== 'number') return entry
    const body = this.#bodies.get(entry)
    this.#bodies.delete(entry)
    return body
  }
}

/** Up to 0.9.0, a control socket takes JSON lines. The command line recognizes it by its reply to HTTP. */
export const JSON_LINES_SOCKET = { releases: '0.9.0 or older', reply: 'ERR_MALFORMED_REQUEST' } as const
