/** Publish/subscribe. Every member knows all subscriptions, and sends only to nodes with subscribers. */

import type { Uid } from '../../base/address.js'
import { isSkeinError, type SkeinErrorCode } from '../../base/errors.js'
import { optionsObject, refuseOptions } from '../../base/options/argument.js'
import { flag, integer, text } from '../../base/options/checks.js'
import { refuseGenerator } from '../../base/options/generator.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { Reader } from '../../base/options/reader.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Member } from '../../membership/model/model.js'
import { isBytes, notBytes, PAYLOAD } from '../../messaging/bytes.js'
import { type AnyMessageType, isMessageType, typeOf } from '../../messaging/codecs/message-type.js'
import { type Coding, codingOf, type Shape } from '../../messaging/codecs/shape.js'
import { readsAtOnce } from '../../messaging/dispatch/lending.js'
import { PUBLISHED_TOPIC } from '../../messaging/dispatch/topics.js'
import { HANDLE_NAMES, readHandleOptions } from '../../messaging/flow/handle-options.js'
import type { OutboundFlow } from '../../messaging/flow/outbound-flow.js'
import { checkHeaders } from '../../messaging/headers.js'
import type { SendOptions } from '../../messaging/messaging.js'
import { nearestOf } from '../../messaging/peers/local-reachability.js'
import { registered } from '../../messaging/registration.js'
import { holdsFullBatch, releaseBatch } from '../../messaging/turns/held-batch.js'
import { holdingTurn, type RunningTurn, TURNS } from '../../messaging/turns/running-turn.js'
import type { Directory, JsonValue } from '../directory/directory.js'
import { TOPICS } from '../directory/known-node.js'
import { SERVICE_LIMITS } from './limits.js'
import { MemberEntries } from './member-entries.js'
import { OrderedDecoder } from './ordered-decoder.js'
import type { TopicHandler } from './subscribers.js'
import type { PublishOptions, TopicMessagesOptions, TypedTopic } from './topic.js'
import { topicFrame } from './topic-frame.js'
import { lostMessage, TopicInbox } from './topic-inbox.js'
import { NO_GROUP, planOf, type TopicPlan, type TopicRoute } from './topic-plan.js'
import { type ReaderSettings, TopicReaders } from './topic-readers.js'

const checkName = text(SERVICE_LIMITS.nameBytesMax)

/** Errors that do not depend on the receiver. They are thrown to the publisher. */
const SAME_FOR_ALL: ReadonlySet<SkeinErrorCode> = new Set([
  'ERR_SKEIN_INVALID_OPTION',
  'ERR_SKEIN_FRAME_TOO_LARGE',
  'ERR_SKEIN_CLOSED',
])

const EMPTY_PLAN: TopicPlan = { onePerGroup: [], toAll: [] }

interface Publishing {
  readonly onePerGroup: boolean
  readonly sending: SendOptions | undefined
}

const DEFAULT_PUBLISHING: Publishing = { onePerGroup: true, sending: undefined }

export class Topics {
  readonly #runtime: ServiceRuntime
  readonly #entries: MemberEntries<readonly string[]>
  readonly #inbox: TopicInbox
  readonly #readers: TopicReaders
  readonly #congestion: Congestion
  /**
   * The plans whose latest publication during congestion went to all subscribers of each group. `drain()`
   * then waits for every member, instead of one per group.
   */
  readonly #plansSentToAll = new WeakSet<TopicPlan>()
  /** A cache, keyed by the array from `MemberEntries.of`. */
  readonly #plans = new WeakMap<object, TopicPlan>()
  /** The round-robin position of each group, keyed by its array of members. */
  readonly #turns = new WeakMap<object, number>()
  /** The initial position. It is random, so that publishers that start together pick different members. */
  #initialTurn: number

  constructor(runtime: ServiceRuntime, directory: Directory) {
    this.#runtime = runtime
    this.#entries = new MemberEntries(runtime, directory, TOPICS, readGroups)
    this.#inbox = new TopicInbox(runtime, this.#entries)
    this.#readers = new TopicReaders(runtime, this.#inbox)
    this.#congestion = new Congestion(runtime)
    this.#initialTurn = Math.floor(runtime.random() * 2 ** 16)
  }

  topic(given: string | AnyMessageType, shape?: Shape<unknown>): TypedTopic<unknown> {
    const { topic, coding } = resolveTopic(given, shape)
    const encode = coding?.encode ?? ((value: unknown) => bytesToPublish(topic, value))
    const messages = (options: TopicMessagesOptions = {}) =>
      this.#readers.open(topic, coding, readMessagesOptions(options))
    const needsDrain = () =>
      !this.#congestion.isClear && this.#routesOf(topic).some((route) => this.#congestion.blocks(route))
    const isBatchFull = () => holdsFullBatch(this)
    const drain = async () => {
      if (needsDrain()) await this.#drain(topic)
    }
    return {
      name: topic,
      get writableNeedDrain() {
        return isBatchFull() || needsDrain()
      },
      drain: async (extra?: unknown) => {
        refuseOptions(extra)
        if (isBatchFull()) await releaseBatch(this, drain)
        else if (needsDrain()) await this.#drain(topic)
      },
      publish: (value, options) =>
        this.#publish(
          topic,
          encode(value),
          options === undefined ? DEFAULT_PUBLISHING : readPublishOptions(options),
        ),
      subscribe: (handler, options = {}) => {
        if (typeof handler !== 'function') throw new InvalidOptionError('handler', handler, 'a function')
        refuseGenerator(handler)
        const settings = readSubscription(new Reader(options, '', ['group', ...HANDLE_NAMES]))
        const ofBytes = coding === undefined ? handler : decodingHandler(handler, topic, coding)
        return registered(() => this.#inbox.subscribe(topic, ofBytes, settings), settings.signal)
      },
      messages,
      [Symbol.asyncIterator]: () => messages()[Symbol.asyncIterator](),
      members: () => this.#entries.of(topic).map(({ member }) => member),
    }
  }

  /** See `MemberEntries`. */
  get malformed(): number {
    return this.#entries.malformed
  }

  /** Returns the number of messages that it would send now. */
  #publishInTurn(
    turn: RunningTurn,
    topic: string,
    given: Uint8Array,
    { onePerGroup, sending }: Publishing,
  ): number {
    const bytes = new Uint8Array(given)
    const own = { onePerGroup, sending: sending && { headers: { ...sending.headers } } }
    const send = () => this.#publish(topic, bytes, own)
    turn.hold({ to: this, topic: `${PUBLISHED_TOPIC}/${topic}`, bytes: bytes.length, send })
    const routes = this.#planOf(topic)[onePerGroup ? 'onePerGroup' : 'toAll']
    return routes.reduce((sum, { to, members }) => sum + (to === 'one' ? 1 : members.length), 0)
  }

  #publish(topic: string, bytes: Uint8Array, publishing: Publishing): number {
    const turn = TURNS.count > 0 ? holdingTurn() : undefined
    if (turn !== undefined) return this.#publishInTurn(turn, topic, bytes, publishing)
    const { onePerGroup, sending } = publishing
    const plan = this.#planOf(topic)
    this.#initialTurn += 1
    let sent = 0
    for (const route of onePerGroup ? plan.onePerGroup : plan.toAll) {
      const frame = topicFrame(route.head, bytes)
      sent +=
        route.to === 'one'
          ? this.#sendToOne(route, topic, frame, sending)
          : this.#sendToEach(route, topic, frame, sending)
    }
    if (this.#congestion.isClear) return sent
    if (onePerGroup) this.#plansSentToAll.delete(plan)
    else this.#plansSentToAll.add(plan)
    return sent
  }

  /** Looks the routes up after each wait, because a group may have gained a member with room. */
  async #drain(topic: string): Promise<void> {
    const congestion = this.#congestion
    let routes = this.#routesOf(topic).filter((route) => congestion.blocks(route))
    while (routes.length > 0) {
      await Promise.all(routes.map((route) => congestion.wait(route)))
      routes = this.#routesOf(topic).filter(
        (route) => route.to === 'one' && route.paced !== undefined && congestion.blocks(route),
      )
    }
  }

  #routesOf(topic: string): readonly TopicRoute[] {
    const plan = this.#planOf(topic)
    return this.#plansSentToAll.has(plan) ? plan.toAll : plan.onePerGroup
  }

  #planOf(topic: string): TopicPlan {
    const entries = this.#entries.of(topic)
    if (entries.length === 0) return EMPTY_PLAN
    const plan = this.#plans.get(entries) ?? planOf(topic, entries)
    this.#plans.set(entries, plan)
    return plan
  }

  #sendToEach(route: TopicRoute, topic: string, frame: Uint8Array, options?: SendOptions): number {
    let sent = 0
    for (const member of route.members) {
      const fault = this.#send(route, member, frame, options)
      if (fault === undefined) sent += 1
      else this.#reportLoss(fault, member, topic, frame.length)
    }
    return sent
  }

  /** Tries the next member if a send is refused. A refused send queues nothing, so there is no duplicate. */
  #sendToOne(route: TopicRoute, topic: string, frame: Uint8Array, options?: SendOptions): number {
    const all = route.members
    const first = this.#turns.get(all) ?? this.#initialTurn
    this.#turns.set(all, first + 1)
    const { reach } = this.#runtime
    const near = reach.isClear ? all : nearestOf(all, ({ uid }) => reach.distanceOf(uid))
    const members = this.#congestion.isClear
      ? near
      : this.#congestion.preferred(route, near, near[first % near.length]!)
    for (let step = 0; ; step++) {
      const member = members[(first + step) % members.length]!
      const fault = this.#send(route, member, frame, options)
      if (fault === undefined) return 1
      if (step + 1 < members.length) continue
      this.#reportLoss(fault, member, topic, frame.length)
      return 0
    }
  }

  /** Returns the code of an error that concerns only this member, and throws any other. */
  #send(
    route: TopicRoute,
    member: Member,
    frame: Uint8Array,
    options?: SendOptions,
  ): SkeinErrorCode | undefined {
    const flow = this.#congestion.flowOf(route, member)
    if (flow?.isFull === true) return 'ERR_SKEIN_OUTBOX_FULL'
    try {
      if (this.#runtime.cluster.send(member, PUBLISHED_TOPIC, frame, options) === false)
        this.#congestion.add(member)
      flow?.onSent(frame.length)
      return undefined
    } catch (error) {
      if (!isSkeinError(error) || SAME_FOR_ALL.has(error.code)) throw error
      return error.code
    }
  }

  #reportLoss(fault: SkeinErrorCode, member: Member, topic: string, bytes: number): void {
    const reason = fault === 'ERR_SKEIN_OUTBOX_FULL' ? 'outboxFull' : 'quarantined'
    this.#runtime.publish(lostMessage(reason, member, topic, bytes))
  }
}

/** `coding` is undefined for a topic of bytes. */
function resolveTopic(given: string | AnyMessageType, shape: Shape<unknown> | undefined) {
  if (typeof given !== 'object' || given === null) {
    const topic = checkName(given, 'name')
    if (isMessageType(shape)) return { topic, coding: shape.input }
    return { topic, coding: shape === undefined ? undefined : codingOf(shape, topic, 'shape') }
  }
  const { topic, input } = typeOf(given)
  if (shape !== undefined) throw new InvalidOptionError('shape', shape, 'none: a message type has its own')
  return { topic: checkName(topic, 'name'), coding: input }
}

function bytesToPublish(topic: string, value: unknown): Uint8Array {
  if (isBytes(value)) return value
  if (typeof value === 'string') return Buffer.from(value)
  const name = JSON.stringify(topic)
  throw notBytes(
    value,
    `the value published to ${name}`,
    `${PAYLOAD}. For other values, use topic(message(${name}))`,
  )
}

function decodingHandler(
  handler: TopicHandler<unknown>,
  topic: string,
  coding: Coding<unknown>,
): TopicHandler {
  const decoder = new OrderedDecoder(topic, coding)
  const ofBytes: TopicHandler = (bytes, context) => decoder.read(bytes, (value) => handler(value, context))
  return coding.borrows === false ? readsAtOnce(ofBytes) : ofBytes
}

function readPublishOptions(options: PublishOptions): Publishing {
  const reader = new Reader(options, '', ['onePerGroup', 'headers'], new Map())
  const headers = reader.optional('headers', checkHeaders, undefined)
  return { onePerGroup: reader.optional('onePerGroup', flag, true), sending: headers && { headers } }
}

function readSubscription(reader: Reader) {
  return {
    group: reader.optional('group', checkName, NO_GROUP),
    ...readHandleOptions(reader),
  }
}

function readMessagesOptions(options: TopicMessagesOptions): ReaderSettings {
  optionsObject(options, ['group', 'bufferMax'], 'To add a handler, call subscribe(handler)')
  const reader = new Reader(
    options,
    '',
    ['group', 'signal', 'retry', 'bufferMax', 'bufferBytesMax'],
    new Map(),
  )
  const { unreadMax, unreadCeiling, unreadBytesMax, unreadBytesCeiling } = SERVICE_LIMITS
  return {
    ...readSubscription(reader),
    bufferMax: reader.optional('bufferMax', integer(1, unreadCeiling), unreadMax),
    bufferBytesMax: reader.optional('bufferBytesMax', integer(1, unreadBytesCeiling), unreadBytesMax),
  }
}

/** Validates the list of groups in which a member has subscribers. */
function readGroups(value: JsonValue): readonly string[] | undefined {
  const isList = Array.isArray(value) && value.length > 0 && value.length <= SERVICE_LIMITS.groupsMax
  return isList && value.every((group) => typeof group === 'string') ? (value as string[]) : undefined
}

/**
 * Tells a publisher which subscribers' nodes are behind: their outbox is above the high-water mark, or the queue
 * of their subscriber is full.
 */
class Congestion {
  readonly #runtime: Pick<ServiceRuntime, 'cluster' | 'flow'>
  /** Each promise resolves when its member has been removed from this map. */
  readonly #drains = new Map<Uid, Promise<unknown>>()
  #hasFlows = false

  constructor(runtime: Pick<ServiceRuntime, 'cluster' | 'flow'>) {
    this.#runtime = runtime
  }

  /** True only if no member can be behind. */
  get isClear(): boolean {
    return this.#drains.size === 0 && !this.#hasFlows
  }

  /** Records that a send to this member has returned false. */
  add(member: Member): void {
    const { uid } = member
    if (this.#drains.has(uid)) return
    const drained = this.#runtime.cluster.peer(member).drain()
    this.#drains.set(
      uid,
      drained.then(() => this.#drains.delete(uid)),
    )
  }

  /** Returns undefined unless the member's subscribers have their own back-pressure. */
  flowOf({ paced }: TopicRoute, member: Member): OutboundFlow | undefined {
    if (paced === undefined || !paced.members.has(member)) return undefined
    const flow = this.#runtime.flow.flowTo(member, paced.key)
    if (flow !== undefined) flow.reportedTopic = paced.reportedTopic
    this.#hasFlows = true
    return flow
  }

  /** Returns the members that have room, or else those that are least behind. `next` has its turn. */
  preferred(route: TopicRoute, members: readonly Member[], next: Member): readonly Member[] {
    if (this.#lagOf(route, next) === 0 && this.#drains.size === 0) return members
    const lags = members.map((member) => this.#lagOf(route, member))
    const least = Math.min(...lags)
    return members.filter((_, index) => lags[index] === least)
  }

  /** A group has room if any member has. It exceeds its windows only if all of its members are stuck. */
  blocks(route: TopicRoute): boolean {
    const { to, members, paced } = route
    if (paced === undefined && this.#drains.size === 0) return false
    const needsDrain = (member: Member) =>
      this.#drains.has(member.uid) || this.flowOf(route, member)?.needsDrain === true
    if (to === 'each') return members.some(needsDrain)
    if (members.some((member) => this.#lagOf(route, member) === 0)) return false
    return members.every(needsDrain) || members.some((member) => this.flowOf(route, member)?.isStuck !== true)
  }

  /** Resolves when the members of an ungrouped route have had room, or when a group may have room. */
  wait(route: TopicRoute): Promise<unknown> {
    const isEach = route.to === 'each'
    const waits = route.members.flatMap((member) => {
      const flow = this.flowOf(route, member)
      return [this.#drains.get(member.uid) ?? [], (isEach ? flow?.drain() : flow?.changed()) ?? []].flat()
    })
    return isEach ? Promise.all(waits) : Promise.race(waits)
  }

  /** Zero if the member has room. */
  #lagOf(route: TopicRoute, member: Member): number {
    const flow = this.flowOf(route, member)
    if (flow?.isFull === true) return Number.POSITIVE_INFINITY
    if (this.#drains.has(member.uid)) return Number.MAX_VALUE
    return flow?.isBehind === true ? (flow.messages + 1) / (flow.report.window + 1) : 0
  }
}
