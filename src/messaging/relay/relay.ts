/** What members say to each other to carry a lane around a link: whether one reaches another, and the stream that is its socket then. */
import { isUid, type Uid } from '../../core/model/address.js'
import type { Member } from '../../core/model/model.js'
import { isSkeinError } from '../../errors.js'
import { Deadline } from '../../time/deadlines.js'
import type { DataLane } from '../../transport/transport.js'
import { RELAY_TOPIC } from '../dispatch/topics.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { MessageContext } from '../messaging.js'
import type { PeerLink } from '../peers/peer-link.js'
import { DETOUR_LIMITS } from './limits.js'
import { TunnelSocket } from './tunnel-socket.js'

/** A request holds the uid of whoever is to be reached; a stream names its two ends in headers. */
const TOPIC = RELAY_TOPIC

/** A question ends with its association. A `cancel` would look like a message that somebody wants delivered. */
const UNTIL_ITS_END = { timeoutMs: MESSAGING_LIMITS.timeoutMsMax }

/** `reaches`: it answers there, and one of the two carries no lanes. */
export const WORD = { no: 0, reaches: 1, carries: 2 } as const
export type Word = (typeof WORD)[keyof typeof WORD]

export interface RelayPorts {
  member(uid: Uid): Member | undefined
  /** Nothing is known against the direct way to it. */
  isDirect(uid: Uid): boolean
  /** A lane of this peer has been given a tunnel. */
  onTunnel(link: PeerLink): void
}

export class Relay {
  /** One question to each peer serves all who ask meanwhile. */
  private readonly calls = new Map<PeerLink, Promise<Word>>()
  private readonly takeBack: readonly (() => void)[]

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly ports: RelayPorts,
  ) {
    this.takeBack = [
      endpoint.topics.handle(TOPIC, async (bytes) =>
        Uint8Array.of(await this.answer(Buffer.from(bytes).toString())),
      ),
      endpoint.topics.handleStream(
        TOPIC,
        (incoming, context) => this.take(incoming, context) ?? Promise.resolve(),
      ),
    ]
  }

  /** The topics outlive an incarnation. */
  close(): void {
    for (const takeBack of this.takeBack) takeBack()
  }

  /** Requests to it that are this node's own question. */
  callsTo(link: PeerLink): number {
    return this.calls.has(link) ? 1 : 0
  }

  /** Whether `via` reaches `to` now. Members of releases that know no such question say no. */
  async ask(via: Member, to: Uid): Promise<Word> {
    const { plane } = this.endpoint
    try {
      const link = this.linkTo(via)
      // As a probe: where all are slow, each question would else begin a search of its own, with three more questions.
      const asked = link.lane('ordinary').asProbe(() => link.request(TOPIC, to, UNTIL_ITS_END))
      const [word] = await new Promise<Uint8Array>((resolve, reject) => {
        const late = new Deadline(reject as () => void)
        plane.set(late, plane.nowMs() + DETOUR_LIMITS.askTimeoutMs)
        void asked.then(resolve, reject).finally(() => plane.clear(late))
      })
      if (word === WORD.carries && this.endpoint.options.relay) return word
      return word === WORD.carries || word === WORD.reaches ? WORD.reaches : WORD.no
    } catch {
      return WORD.no
    }
  }

  /** Gives a lane to `peer` a socket by way of `via`. False where no stream can be opened to that one. */
  open(peer: Member, name: DataLane, via: Member): boolean {
    const { plane, self } = this.endpoint
    const socket = new TunnelSocket(via.uid)
    try {
      const dial = plane.takeDial(this.linkTo(peer).lane(name))
      const headers = { from: self!.uid, to: peer.uid, lane: name, dial: String(dial) }
      socket.readFrom(this.linkTo(via).stream(TOPIC, socket.outgoing(), { headers }))
      this.adopt(peer, name, dial, self!.uid, socket)
      return true
    } catch (error) {
      if (!isSkeinError(error)) throw error
      return false
    }
  }

  private linkTo({ uid, address, nodeId }: Member): PeerLink {
    return this.endpoint.plane.ensure(uid, address, nodeId).client
  }

  private async answer(uid: Uid): Promise<Word> {
    const { self, options, isParting } = this.endpoint
    if (uid === self?.uid) return options.relay ? WORD.carries : WORD.reaches
    const member = this.ports.member(uid)
    if (member?.reachability !== 'reachable' || !this.ports.isDirect(uid)) return WORD.no
    const word = await this.call(member).catch(() => WORD.no)
    if (isParting) return WORD.no
    return word === WORD.carries && !options.relay ? WORD.reaches : word
  }

  private async call(member: Member): Promise<Word> {
    const link = this.linkTo(member)
    const known = this.calls.get(link)
    if (known !== undefined) return known
    const call = link
      .lane('ordinary')
      .asProbe(() => link.request(TOPIC, member.uid, UNTIL_ITS_END))
      .then(
        ([word]) => (word === WORD.carries ? word : WORD.reaches),
        (error) => (error?.code === 'ERR_SKEIN_NO_HANDLER' ? WORD.reaches : WORD.no),
      )
      .finally(() => this.calls.delete(link))
    this.calls.set(link, call)
    return call
  }

  /** What is not taken ends at once, and its opener looks for another way. */
  private take(incoming: AsyncIterable<Uint8Array>, context: MessageContext) {
    const { from = '', to = '', lane, dial } = context.headers
    const { self, options } = this.endpoint
    const [opener, target] = [this.ports.member(from), this.ports.member(to)]
    const isLane = lane === 'ordinary' || lane === 'large'
    const isDial = /^[1-9]\d{0,9}$/.test(dial ?? '') && Number(dial) <= 0xffff_ffff
    if (!options.relay || !isLane || !isDial || !isUid(from) || from === self?.uid) return undefined
    if (opener === undefined || target === undefined || !this.ports.member(context.from.uid)) return undefined
    if (to !== self?.uid) return from === context.from.uid ? this.carry(incoming, target, context) : undefined
    const socket = new TunnelSocket(context.from.uid)
    socket.readFrom(incoming)
    this.adopt(opener, lane, Number(dial), from, socket)
    return socket.outgoing()
  }

  private async *carry(
    incoming: AsyncIterable<Uint8Array>,
    target: Member,
    { headers, signal }: MessageContext,
  ) {
    this.endpoint.counters.lanesCarried += 1
    try {
      yield* this.linkTo(target).stream(TOPIC, incoming, { headers, signal })
    } catch (error) {
      // The end of a tunnel is no failure of a handler here: its two ends find out by themselves.
      if (!isSkeinError(error)) throw error
    }
  }

  private adopt(member: Member, lane: DataLane, dial: number, dialler: Uid, socket: TunnelSocket): void {
    const { plane, counters } = this.endpoint
    const { uid, nodeId, address } = member
    const peer = { uid, nodeId, address, bind: address }
    plane.onTransportEvent({ type: 'laneOpened', peer, lane, dial, dialler, socket })
    const association = plane.get(uid)
    if (association?.laneOf(lane)?.socket !== socket) return
    counters.lanesRelayed += 1
    this.ports.onTunnel(association.client)
  }
}
