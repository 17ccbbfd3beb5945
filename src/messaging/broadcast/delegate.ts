/**
 * The delegate's side of `requestAll`. It forwards a request to a group of members and buffers their replies
 * until the caller fetches them, which gives the caller flow control.
 */
import type { Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { ASK_TOPIC } from '../dispatch/topics.js'
import { RequestDeclined } from '../failures.js'
import type { PeerLink } from '../peers/peer-link.js'
import { REQUEST_ALL_LIMITS as LIMITS } from './limits.js'
import { memberOf, type RequestAllPorts } from './ports.js'
import { type Head, type IndexedReply, type Pass, pack, packReplies, REPLY, reply } from './protocol.js'

/**
 * Sends a best-effort cancellation. It is sent as a request, because a lost message would produce a dead
 * letter.
 */
export function sendCancel(link: PeerLink, head: Head): void {
  link.request(ASK_TOPIC, pack(head)).catch(() => {})
}

export class Delegate {
  private readonly groups = new Map<string, Group>()

  constructor(private readonly ports: RequestAllPorts) {}

  /** Forwards the borrowed `bytes` to a group and returns the first replies. Throws `RequestDeclined` to decline. */
  pass(asker: Uid, pass: Pass, bytes: Uint8Array): Promise<Uint8Array> {
    const { options, isLeaving } = this.ports.endpoint
    const key = `${asker} ${pass.id}`
    const hasRoom = this.groups.size < LIMITS.groupsMax && !this.groups.has(key)
    if (!options.relay || isLeaving || !hasRoom || memberOf(this.ports, asker) === undefined)
      throw new RequestDeclined()
    const group = new Group(this.ports, asker, pass, () => this.groups.delete(key))
    this.groups.set(key, group)
    group.ask(bytes)
    return group.fetch()
  }

  more(asker: Uid, id: number): Promise<Uint8Array> {
    const group = this.groups.get(`${asker} ${id}`)
    // A leaving node does not delay its exit for handlers on other members.
    if (group === undefined || this.ports.endpoint.isLeaving) throw new RequestDeclined()
    return group.fetch()
  }

  end(asker: Uid, id: number): void {
    this.groups.get(`${asker} ${id}`)?.cancel()
  }

  /** Cancels the groups of a removed member. */
  forget(asker: Uid): void {
    for (const group of [...this.groups.values()]) if (group.asker === asker) group.cancel()
  }
}

/** One request that this node forwards. The caller, `asker`, long-polls for the replies with `fetch`. */
class Group {
  private readonly replies: IndexedReply[] = []
  /** The members that have not replied, by their index in `pass.to`. */
  private readonly awaited = new Map<number, PeerLink>()
  private readonly controller = new AbortController()
  private readonly expiry = new Deadline(() => this.end())
  private readonly deliveryDeadline = new Deadline(() => this.deliver())
  private resolveFetch: ((replies: Uint8Array) => void) | undefined

  constructor(
    private readonly ports: RequestAllPorts,
    readonly asker: Uid,
    private readonly pass: Pass,
    private readonly ended: () => void,
  ) {}

  ask(bytes: Uint8Array): void {
    const { asker, ports } = this
    const { to, topic, timeoutMs, floor, headers } = this.pass
    const { plane } = ports.endpoint
    const options = { timeoutMs, signal: this.controller.signal }
    plane.set(this.expiry, plane.nowMs() + timeoutMs)
    for (const [index, [uid, number, at]] of to.entries()) {
      const member = memberOf(ports, uid)
      const link = member && plane.ensureIfRoom(uid, member.address, member.nodeId)?.client
      if (link === undefined) {
        this.replies.push([index, reply(REPLY.askYourself)])
        continue
      }
      this.awaited.set(index, link)
      const question = {
        kind: 'question',
        asker,
        number,
        topic,
        timeoutMs,
        floor,
        headers: headers[at]!,
      } as const
      link.request(ASK_TOPIC, pack(question, bytes), options).then(
        (bytes) => this.onReply(index, bytes),
        () => this.onReply(index, reply(REPLY.askYourself)),
      )
    }
  }

  fetch(): Promise<Uint8Array> {
    this.resolveFetch?.(packReplies([]))
    return new Promise((resolve) => {
      this.resolveFetch = resolve
      if (this.replies.length > 0) this.deliver()
      else this.deliverWithin(LIMITS.holdMs)
    })
  }

  cancel(): void {
    const { asker, pass } = this
    for (const [index, link] of this.awaited)
      sendCancel(link, { kind: 'cancel', asker, number: pass.to[index]![1] })
    this.end()
  }

  private onReply(index: number, bytes: Uint8Array): void {
    if (!this.awaited.delete(index)) return
    this.replies.push([index, bytes])
    if (this.resolveFetch === undefined) return
    if (this.awaited.size === 0) this.deliver()
    else this.deliverWithin(LIMITS.gatherMs)
  }

  private deliverWithin(ms: number): void {
    const { plane } = this.ports.endpoint
    const atMs = plane.nowMs() + ms
    if (atMs < this.deliveryDeadline.atMs) plane.set(this.deliveryDeadline, atMs)
  }

  private deliver(): void {
    this.ports.endpoint.plane.clear(this.deliveryDeadline)
    let bytes = 0
    const fittingCount = this.replies.findIndex(([, { length }]) => {
      bytes += length
      return bytes > LIMITS.batchBytesMax
    })
    const batch = this.replies.splice(0, fittingCount < 0 ? this.replies.length : Math.max(1, fittingCount))
    this.resolveFetch?.(packReplies(batch))
    this.resolveFetch = undefined
    if (this.awaited.size === 0 && this.replies.length === 0) this.end()
  }

  private end(): void {
    const { plane } = this.ports.endpoint
    plane.clear(this.expiry)
    plane.clear(this.deliveryDeadline)
    this.resolveFetch?.(packReplies([]))
    this.resolveFetch = undefined
    if (this.awaited.size > 0) this.controller.abort()
    this.awaited.clear()
    this.ended()
  }
}
