/**
 * Passes incoming messages to the units of this node, and withholds responses while the node's `WorkPermit`
 * is not valid.
 *
 * Without the permit, as after a process pause, another node may own the unit, so a response could confirm a
 * change that is lost.
 */

import type { NowOrLater } from '../../base/platform/now-or-later.js'
import { DeliveryFailure, HandlerFailure } from '../../cluster/events/handler-failure.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Payload } from '../../messaging/bytes.js'
import { ADMISSIONS, CALL_NAMES } from '../../messaging/dispatch/topics.js'
import { isGivenUp, RequestDeclined, RequestExpired } from '../../messaging/failures.js'
import { InterceptedContext } from '../../messaging/message-context.js'
import type { MessageContext } from '../../messaging/messaging.js'
import { outcomeOfHandler, SUCCESS } from '../../messaging/metering/outcomes.js'
import type { Authority } from '../authority/authority.js'
import type { WorkPermit } from '../coordination/permit.js'
import { typeLabel, unitLabel } from './delivery/call-labels.js'
import { stopsToo } from './delivery/locate.js'
import { encodeName, firstName, splitName, UNIT_TOPIC } from './delivery/protocol.js'
import { splitStamp } from './delivery/stamp.js'
import type { UnitSupervisor } from './lifecycle/supervisor.js'
import type { FaultTracker } from './operator/fault-tracker.js'
import { topicOf } from './unit-names.js'

export interface ReceiverPorts {
  readonly runtime: ServiceRuntime
  readonly authority: Pick<Authority, 'hasLease'>
  readonly permit: WorkPermit
  readonly faults: FaultTracker
  supervisorAt(address: string): UnitSupervisor | undefined
  /** Changes when this node loses its lease. Undefined while the node is not a member. */
  incarnation(): number | undefined
}

export function receiveUnitMessages(ports: ReceiverPorts): void {
  const handler = (bytes: Uint8Array, context: MessageContext) =>
    context instanceof InterceptedContext
      ? intercepted(ports, bytes, context)
      : receive(ports, bytes, context)
  CALL_NAMES.set(handler, (bytes) => {
    const message = splitName(bytes)
    const unit = message && ports.supervisorAt(message.name)?.name
    const type = unit && typeLabel(unit, message.rest)
    return type ? { type, unit: unitLabel(unit) } : undefined
  })
  ADMISSIONS.set(handler, (bytes, context) => admit(ports, bytes, context))
  ports.runtime.cluster.handle(UNIT_TOPIC, handler)
}

/** Declines what `receive` would decline at once, so that the interceptors of a former owner do not judge it. */
function admit(ports: ReceiverPorts, bytes: Uint8Array, context: MessageContext): void {
  const message = splitName(bytes)
  const supervisor = message && ports.supervisorAt(message.name)
  if (message === undefined || supervisor === undefined) throw new RequestDeclined()
  needsLongerDrain(ports, supervisor, context)
  supervisor.admit(message.rest)
}

/** Whether a draining shard accepts the message only by delaying its stop. If it declines, the next owner gets it. */
function needsLongerDrain(
  { runtime }: ReceiverPorts,
  supervisor: UnitSupervisor,
  context: MessageContext,
): boolean {
  const { drain } = supervisor
  if (!drain.isOn || (!drain.hasInterrupted && stopsToo(context.from.uid, runtime.cluster.state)))
    return false
  if (!supervisor.turns?.awaits(context.headers) && !drain.admitsAll()) throw new RequestDeclined()
  return true
}

/** Interceptors get the response of a unit as a promise, and in the form that its public handler returns. */
async function intercepted(ports: ReceiverPorts, bytes: Uint8Array, context: MessageContext) {
  return await receive(ports, bytes, context, false)
}

function receive(
  ports: ReceiverPorts,
  bytes: Uint8Array,
  context: MessageContext,
  mayUseInPlace = true,
): NowOrLater<Payload | undefined> {
  const { runtime, authority } = ports
  const message = splitName(bytes)
  const supervisor = message && ports.supervisorAt(message.name)
  if (message === undefined || supervisor === undefined) throw new RequestDeclined()
  const { name } = supervisor
  const stamp = splitStamp(message.name)?.stamp
  const { length } = message.rest
  let result: NowOrLater<Payload | undefined>
  let extendsDrain = needsLongerDrain(ports, supervisor, context)
  // Runs just before the handler, because the message may have waited in a mailbox.
  const refuseLate = () => {
    if (needsLongerDrain(ports, supervisor, context)) {
      extendsDrain = true
      if (result instanceof Promise) supervisor.drain.extendFor(result)
    }
    if (!authority.hasLease) throw new RequestDeclined('it is renewing its lease')
    if (isGivenUp(context, runtime.clock.nowMs())) throw new RequestExpired(`${UNIT_TOPIC}/${name}`, length)
  }
  refuseLate.unit = name
  refuseLate.context = context
  const incarnation = ports.incarnation()
  // Speed: successes are counted only while an entity of this node fails.
  const watched =
    ports.faults.entities.isWatching && name !== unitLabel(name) ? firstName(message.rest) : undefined
  // The retries of a parked message are reported as that message, and end when an operator deletes it.
  const counted = stamp?.kind === 'parked' ? undefined : context
  // Speed: a synchronous handler allocates no continuations.
  try {
    result =
      stamp === undefined
        ? supervisor.handle(message.rest, refuseLate, context.headers, mayUseInPlace)
        : supervisor.handleStamped(stamp, message.rest, refuseLate, context.headers, mayUseInPlace)
  } catch (error) {
    return releaseError(ports, supervisor, incarnation, error, counted)
  }
  if (!(result instanceof Promise)) return release(ports, name, incarnation, result, watched)
  if (extendsDrain) supervisor.drain.extendFor(result)
  return result.then(
    (answer) => release(ports, name, incarnation, answer, watched),
    (error) => releaseError(ports, supervisor, incarnation, error, counted),
  )
}

/**
 * Passes a due alarm to its entity, as an empty message. Throws or rejects with `RequestDeclined` if the alarm
 * must be sent again, by this owner or the next. An earlier owner may have begun one that `isOverdue`.
 */
export function receiveAlarm(
  permit: WorkPermit,
  shard: UnitSupervisor | undefined,
  id: string,
  isOverdue: boolean,
): unknown {
  if (shard === undefined) throw new RequestDeclined()
  // An alarm needs the permit before it runs, because it has no response. No handoff waits for its start.
  const refuseLate = () => {
    if (shard.drain.isOn || !permit.isValid) throw new RequestDeclined()
  }
  refuseLate.isAlarm = true
  const fire = () => shard.handle(Buffer.from(encodeName(id)), refuseLate)
  const guard = isOverdue ? shard.turns?.table?.guard : undefined
  if (guard === undefined) return fire()
  refuseLate()
  return guard.run(id, 'alarm', fire)
}

function release<T>(
  ports: ReceiverPorts,
  unit: string,
  incarnation: number | undefined,
  answer: T,
  watchedEntity: string | undefined,
): NowOrLater<T> {
  if (watchedEntity !== undefined) ports.faults.handled(unit, watchedEntity, SUCCESS)
  return ports.permit.isValid ? answer : regainPermit(ports, unit, incarnation).then(() => answer)
}

function releaseError(
  ports: ReceiverPorts,
  supervisor: UnitSupervisor,
  incarnation: number | undefined,
  error: unknown,
  counted: MessageContext | undefined,
): Promise<never> {
  const { permit } = ports
  if (!(error instanceof HandlerFailure)) throw error
  const isLost = error.code === 'ERR_SKEIN_FENCED' && !(supervisor.isRunning && permit.isValid)
  if (isLost) throw new DeliveryFailure(error.topic, error.thrown, 'ownership')
  if (error instanceof DeliveryFailure) throw error
  const entity = error.topic.slice(topicOf({ unit: supervisor.name, entity: '' }).length)
  if (counted && entity !== '')
    ports.faults.handled(supervisor.name, entity, outcomeOfHandler(error, counted))
  if (permit.isValid) throw error
  // A handler's error can show the state, as a response does.
  return regainPermit(ports, supervisor.name, incarnation).then(() => Promise.reject(error))
}

async function regainPermit(ports: ReceiverPorts, unit: string, incarnation: number | undefined) {
  try {
    await ports.permit.require(unit, () => incarnation === undefined || incarnation !== ports.incarnation())
  } catch (error) {
    throw new DeliveryFailure(topicOf({ unit }), error, 'ownership')
  }
}
