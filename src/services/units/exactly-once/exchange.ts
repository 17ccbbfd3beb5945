/** What the message tables of one node share, and the commands that they send to those of other units. */
import type { Uid } from '../../../base/address.js'
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { inCleanContext } from '../../../base/platform/async-context.js'
import type { NowOrLater } from '../../../base/platform/now-or-later.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { waitAtMost } from '../../../base/time/delays.js'
import { internal } from '../../../cluster/events/hub.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { MessageType } from '../../../messaging/codecs/message-type.js'
import { lossLogger } from '../../../messaging/dead-letter-warnings.js'
import type { StoredContext } from '../../../messaging/headers.js'
import { outsideTurns } from '../../../messaging/turns/running-turn.js'
import * as json from '../../../wire/json.js'
import type { WorkPermit } from '../../coordination/permit.js'
import type { Directory, DirectoryRecord } from '../../directory/directory.js'
import { unitLabel } from '../delivery/call-labels.js'
import { keepsReceiptsIn, locate, ownerOf, UNIT_PREFIX } from '../delivery/locate.js'
import { UNIT_TOPIC } from '../delivery/protocol.js'
import type { UnitMessages } from '../delivery/unit-proxy.js'
import type { UnitSupervisor } from '../lifecycle/supervisor.js'
import type { FaultTracker } from '../operator/fault-tracker.js'
import * as stored from '../operator/stored-messages.js'
import type { UnitDate } from '../sharding/alarms.js'
import { PROBE, type Probe } from '../turns/cycles.js'
import { type Addressee, pathOf, textOfAddressee } from '../unit-names.js'
import { Cuts } from './cuts.js'
import { FLOOR, type Floor, OUTCOMES, type Outcome } from './entries.js'
import { ONCE_LIMITS } from './limits.js'
import type { Outgoing } from './outbox.js'

const TOPIC = 'skein:unit-exchange'

type Command =
  | stored.MessageCommand
  | { readonly type: 'floor'; readonly to: string }
  | { readonly type: 'outcome'; readonly from: string; readonly number: string; readonly closes: boolean }
  | { readonly type: 'probe'; readonly probe: Probe }

interface Reply extends stored.MessageReply {
  /** E13. */
  readonly cut: number
  readonly floor?: Floor | undefined
  readonly outcome?: Outcome | 'none' | undefined
}

const REQUEST = json.object({
  unit: json.text,
  command: json.variants<Command>({
    ...stored.MESSAGE_COMMANDS,
    floor: { to: json.text },
    outcome: { from: json.text, number: json.text, closes: json.flag },
    probe: { probe: PROBE },
  }),
})
const REPLY = json.object<Reply>({
  ...stored.MESSAGE_REPLY,
  cut: json.count,
  floor: json.optional(FLOOR),
  outcome: json.optional(json.oneOf(...OUTCOMES, 'none')),
})

export interface ExchangeParts {
  readonly runtime: ServiceRuntime
  readonly directory: Directory
  readonly permit: Pick<WorkPermit, 'isValid'>
  readonly faults: FaultTracker
  readonly date: UnitDate
  readonly messageBytesMax: number
  readonly supervisors: ReadonlyMap<string, UnitSupervisor>
  post(): UnitMessages
}

export class Exchange {
  readonly cuts: Cuts
  readonly clock: ShellClock
  readonly random: () => number
  readonly permit: ExchangeParts['permit']
  readonly faults: FaultTracker
  readonly date: UnitDate
  readonly messageBytesMax: number
  /** True once a unit of this node has had a stored message or a receipt. */
  isUsed = false
  /** E8: whether the last handler of a unit and a message type was read-only. */
  readonly #readOnly = new Map<string, boolean>()
  /** The members that know no stamps. Some may have left. */
  readonly #unmarked = new Set<Uid>()
  #suspects: Promise<unknown> = Promise.resolve()

  constructor(private readonly parts: ExchangeParts) {
    const { cluster, clock, random } = parts.runtime
    this.clock = clock
    this.cuts = new Cuts(clock, () =>
      [...parts.supervisors.values()].flatMap(({ turns }) => turns?.table ?? []),
    )
    this.random = random
    this.permit = parts.permit
    this.faults = parts.faults
    this.date = parts.date
    this.messageBytesMax = parts.messageBytesMax
    cluster.handle(TOPIC, async (bytes, { from }) => {
      const request = memberByUid(cluster.state.members, from.uid) && json.decode(REQUEST, bytes)
      const reply = request && (await this.#execute(request.unit, request.command))
      return reply && json.encode(REPLY, { ...reply, cut: this.cuts.number })
    })
    for (const type of ['memberJoined', 'memberUp'] as const)
      cluster.on(
        type,
        internal<typeof type>(({ member }) => void (this.isUsed && this.#meet(member.uid))),
      )
  }

  get uid(): Uid {
    return this.parts.runtime.cluster.self.uid
  }

  get post(): UnitMessages {
    return this.parts.post()
  }

  /** E16: a member that knows no stamps could take over any unit, and would not send its stored messages. */
  get isMixed(): boolean {
    for (const uid of this.#unmarked) {
      if (memberByUid(this.parts.runtime.cluster.state.members, uid) !== undefined) return true
      this.#unmarked.delete(uid)
    }
    return false
  }

  /** Call it with each directory record of a unit. */
  noteOwner(record: DirectoryRecord): void {
    const owner = keepsReceiptsIn(record) === undefined ? ownerOf(record) : undefined
    if (owner !== undefined) this.#unmarked.add(owner.uid)
  }

  /** True also for a unit that has not started yet. */
  mayKeepReceipts({ unit }: Addressee): boolean {
    return keepsReceiptsIn(this.parts.directory.get(UNIT_PREFIX + unit)) !== false
  }

  storedContextOf({ to, type, head }: Outgoing): NowOrLater<StoredContext> | undefined {
    const { interceptors, cluster } = this.parts.runtime
    if (!interceptors?.isOn) return undefined
    const owner = ownerOf(this.parts.directory.get(UNIT_PREFIX + to.unit))
    const { uid, nodeId, address } = (owner && memberByUid(cluster.state.members, owner.uid)) ?? cluster.self
    const subject = {
      topic: type?.topic ?? UNIT_TOPIC,
      unit: unitLabel(to.unit),
      ...(to.entity && { entity: to.entity }),
    }
    return outsideTurns(() => interceptors.storedContext(subject, { uid, nodeId, address }, head.headers))
  }

  noteHandler({ unit }: Addressee, type: MessageType | undefined, isReadOnly: boolean): void {
    this.#readOnly.set(`${unitLabel(unit)}\0${type?.topic}`, isReadOnly)
  }

  /** Undefined if this node has not asked yet. Only the handler of a message type can be read-only. */
  isReadOnly({ unit }: Addressee, type: MessageType | undefined): boolean | undefined {
    return type !== undefined && this.#readOnly.get(`${unitLabel(unit)}\0${type.topic}`)
  }

  /** Resolves with undefined if the unit's owner cannot answer now. */
  async ask(unit: string, command: Command): Promise<Reply | undefined> {
    const { cluster } = this.parts.runtime
    const { isAvailable, uid } = locate(this.parts.directory.get(UNIT_PREFIX + unit), cluster.state)
    if (!isAvailable) return undefined
    const request = json.encode(REQUEST, { unit, command })
    const asked = inCleanContext(() =>
      cluster.request({ uid }, TOPIC, request, { timeoutMs: ONCE_LIMITS.commandMs }),
    )
    const reply = json.decode(REPLY, await asked.catch(() => ''))
    if (reply !== undefined) this.cuts.advance(reply.cut)
    return reply
  }

  /** Resolves when the earlier suspects of `CrashGuard` have had their turn. The next one then waits for `ended`. */
  afterSuspects(ended: Promise<void>): Promise<unknown> {
    const earlier = this.#suspects
    this.#suspects = earlier.then(() => waitAtMost(ended, this.clock, ONCE_LIMITS.suspectMs))
    return earlier
  }

  reportCrashes(unit: string, entity: string | undefined, why: string): void {
    const isKnown = this.faults.has('crash', unit, entity)
    const path = pathOf({ unit, entity })
    const error = new Error(`${path} backs off: ${why}`)
    this.faults.failed('crash', unit, entity, why)
    if (!isKnown) this.parts.runtime.publish({ type: 'unitFailed', unit: path, error })
  }

  /** E8: the changes that its handler had made before the request are saved, and nobody compensates them. */
  reportRefusal({ head, to, bytes, error }: Outgoing): void {
    const sender = head.error === undefined ? ` from ${JSON.stringify(head.sender)}` : ''
    const text = `a request${sender} to ${textOfAddressee(to)} was refused when its handler no longer waited. The changes before it remain; check the state`
    const err = Object.assign(new SkeinError('ERR_SKEIN_INVALID_MESSAGE', error!), { maybeHandled: true })
    this.post.reportLoss(to, bytes, err)
    lossLogger(this.parts.runtime.logger, unitLabel(to.unit)).warn({ unit: pathOf(to), err }, text)
  }

  async #execute(unit: string, command: Command): Promise<Omit<Reply, 'cut'> | undefined> {
    const turns = this.parts.supervisors.get(unit)?.turns
    if (command.type === 'probe') return void turns?.cycles.receive(command.probe)
    const table = turns?.table
    if (command.type === 'messages' || command.type === 'deleteMessage')
      return turns && stored.executeMessageCommand(table, command)
    if (table === undefined) return undefined
    const reply =
      command.type === 'floor'
        ? { floor: table.outbox.floorFor(command.to) }
        : { outcome: await table.inbox.outcomeOf(command.from, command.number, command.closes) }
    return table.saved().then(
      () => reply,
      () => undefined,
    )
  }

  /** The directory shows such a member only once it owns a unit, which may have stored messages. */
  async #meet(uid: Uid): Promise<void> {
    const error = await this.parts.runtime.cluster.request({ uid }, TOPIC, '').catch((error) => error)
    if (!isSkeinError(error, 'ERR_SKEIN_NO_HANDLER')) return
    this.#unmarked.add(uid)
    // A singleton or job must be rid of its receipts before it moves there.
    for (const { turns } of this.parts.supervisors.values())
      if (turns?.table?.isShard === false) void turns.table.inbox.collect()
  }
}
