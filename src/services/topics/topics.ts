/**
 * Publish and subscribe across nodes. Every member knows who subscribes to what, so a message goes to those nodes and to no others, and is
 * handed out there.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Member } from '../../core/model.js'
import { isSkeinError, type SkeinErrorCode } from '../../errors.js'
import { isBytes, notBytes } from '../../messaging/bytes.js'
import { PUBLISHED_TOPIC } from '../../messaging/topics.js'
import { flag, text } from '../../options/checks.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { Reader } from '../../options/reader.js'
import type { Directory, JsonValue } from '../directory/directory.js'
import { framed } from './framed.js'
import { TOOLS_LIMITS } from './limits.js'
import { MemberEntries } from './member-entries.js'
import type { TopicHandler } from './subscribers.js'
import { lostMessage, TopicInbox } from './topic-inbox.js'
import { planOf, type TopicPlan } from './topic-plan.js'

export interface PublishOptions {
  /** Of the subscribers of one group only one gets it. False: all of them do. Default true. */
  readonly onePerGroup?: boolean | undefined
}

export interface SubscribeOptions {
  /** The subscribers of one group, wherever they are, share its messages: each goes to one of them. */
  readonly group?: string | undefined
}

export interface Topic {
  readonly name: string
  /**
   * To all subscribers, those on this node included. Returns how many messages were sent: one for each node with subscribers outside of groups, and
   * one for each group. What one node publishes arrives in order, as with `send`; of what does not arrive a `deadLetter` event tells. Throws
   * `ERR_SKEIN_INVALID_OPTION`, `ERR_SKEIN_FRAME_TOO_LARGE`, `ERR_SKEIN_CLOSED`; then nothing was sent.
   */
  publish(bytes: Uint8Array, options?: PublishOptions): number
  /**
   * Returns what ends it. Publishers on other nodes learn of either a moment later. Throws `ERR_SKEIN_INVALID_OPTION` where this node has
   * subscribed to too much (1024 topics, 15 KiB of their names, 64 groups in one), `ERR_SKEIN_CLOSED`.
   */
  subscribe(handler: TopicHandler, options?: SubscribeOptions): () => void
  /** The members with subscribers, as known here; ordered by address. */
  members(): readonly Member[]
}

const name = text(TOOLS_LIMITS.nameBytesMax)

/** What would be the same for every member. */
const SAME_FOR_ALL: ReadonlySet<SkeinErrorCode> = new Set([
  'ERR_SKEIN_INVALID_OPTION',
  'ERR_SKEIN_FRAME_TOO_LARGE',
  'ERR_SKEIN_CLOSED',
])

const NOBODY: TopicPlan = { onePerGroup: [], toAll: [] }

export class Topics {
  readonly #runtime: ServiceRuntime
  readonly #entries: MemberEntries<readonly string[]>
  readonly #inbox: TopicInbox
  /** By the list that it was made for: that is the same one until something changes. */
  readonly #plans = new WeakMap<object, TopicPlan>()
  /** Whose turn it is in each group, by the list of its members. */
  readonly #turns = new WeakMap<object, number>()
  /** Where a new list begins: anywhere, so that publishers that start together do not all choose the same one. */
  #turn: number

  constructor(runtime: ServiceRuntime, directory: Directory) {
    this.#runtime = runtime
    this.#entries = new MemberEntries(runtime, directory, 'topics/', readGroups)
    this.#inbox = new TopicInbox(runtime, this.#entries)
    this.#turn = Math.floor(runtime.random() * 2 ** 16)
  }

  topic(topic: string): Topic {
    name(topic, 'name')
    return {
      name: topic,
      publish: (bytes, options) =>
        this.#publish(topic, bytes, options === undefined || isOnePerGroup(options)),
      subscribe: (handler, options = {}) => {
        if (typeof handler !== 'function') throw new InvalidOptionError('handler', handler, 'a function')
        const reader = new Reader(options, '', ['group'], new Map())
        return this.#inbox.subscribe(topic, handler, reader.optional('group', name, undefined))
      },
      members: () => this.#entries.of(topic).map(({ member }) => member),
    }
  }

  /** See `MemberEntries`. */
  get malformed(): number {
    return this.#entries.malformed
  }

  #publish(topic: string, bytes: Uint8Array, onePerGroup: boolean): number {
    if (!isBytes(bytes)) throw notBytes(bytes, `what was to be published to ${JSON.stringify(topic)}`)
    const plan = this.#planOf(topic)
    this.#turn += 1
    let sent = 0
    for (const { to, members, head } of onePerGroup ? plan.onePerGroup : plan.toAll) {
      const frame = framed(head, bytes)
      sent += to === 'one' ? this.#sendToOne(members, topic, frame) : this.#sendToEach(members, topic, frame)
    }
    return sent
  }

  #planOf(topic: string): TopicPlan {
    const entries = this.#entries.of(topic)
    if (entries.length === 0) return NOBODY
    const plan = this.#plans.get(entries) ?? planOf(topic, entries)
    this.#plans.set(entries, plan)
    return plan
  }

  #sendToEach(members: readonly Member[], topic: string, frame: Uint8Array): number {
    let sent = 0
    for (const member of members) {
      const fault = this.#send(member, frame)
      if (fault === undefined) sent += 1
      else this.#tellLoss(fault, member, topic, frame.length)
    }
    return sent
  }

  /** Where one has no room another is sent it: nothing was queued, so nothing is repeated. */
  #sendToOne(members: readonly Member[], topic: string, frame: Uint8Array): number {
    const first = this.#turns.get(members) ?? this.#turn
    this.#turns.set(members, first + 1)
    for (let step = 0; ; step++) {
      const member = members[(first + step) % members.length]!
      const fault = this.#send(member, frame)
      if (fault === undefined) return 1
      if (step + 1 < members.length) continue
      this.#tellLoss(fault, member, topic, frame.length)
      return 0
    }
  }

  /** What stands in the way of this member alone; throws what would be the same for all. */
  #send(member: Member, frame: Uint8Array): SkeinErrorCode | undefined {
    try {
      this.#runtime.cluster.send(member, PUBLISHED_TOPIC, frame)
      return undefined
    } catch (error) {
      if (!isSkeinError(error) || SAME_FOR_ALL.has(error.code)) throw error
      return error.code
    }
  }

  #tellLoss(fault: SkeinErrorCode, member: Member, topic: string, bytes: number): void {
    const reason = fault === 'ERR_SKEIN_OUTBOX_FULL' ? 'outboxFull' : 'quarantined'
    this.#runtime.publish(lostMessage(reason, member, topic, bytes))
  }
}

function isOnePerGroup(options: PublishOptions): boolean {
  return new Reader(options, '', ['onePerGroup'], new Map()).optional('onePerGroup', flag, true)
}

/** The groups that a member has subscribers in, `NO_GROUP` for those outside. */
function readGroups(value: JsonValue): readonly string[] | undefined {
  const isList = Array.isArray(value) && value.length > 0 && value.length <= TOOLS_LIMITS.groupsMax
  return isList && value.every((group) => typeof group === 'string') ? (value as string[]) : undefined
}
