/**
 * An operator's commands to a singleton or job, which counts as one entity whose id is its name. They have their own
 * topic, because every message to such a unit goes to the application's handler.
 */

import { isSkeinError, SkeinError } from '../../../base/errors.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { sleep } from '../../../base/time/delays.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import * as json from '../../../wire/json.js'
import type { WorkPermit } from '../../coordination/permit.js'
import type { Directory } from '../../directory/directory.js'
import { inSlices } from '../../snapshots/changes/slices.js'
import { type Entry, readTable } from '../../snapshots/format/entity-table.js'
import type { ReplicatedStore } from '../../snapshots/replication/replicated-snapshots.js'
import type { SnapshotStore } from '../../snapshots/snapshot-store.js'
import { SHARD_SIGN } from '../allocation/offer.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import { fenceIn, locate, UNIT_PREFIX } from '../delivery/locate.js'
import { namesIn } from '../exactly-once/entries.js'
import { SingleTable } from '../exactly-once/single-table.js'
import type { UnitSupervisor } from '../lifecycle/supervisor.js'
import type { UnitService } from '../unit-service.js'
import { base64Of, COMMAND, REPLY, type ShardCommand, type ShardReply } from './commands.js'
import { checkImport } from './import-check.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'
import { cutOf, post } from './table-commands.js'

const TOPIC = 'skein:unit-command'
const REQUEST = json.object({ unit: json.text, command: COMMAND })

export interface OperatorPorts {
  readonly units: Pick<
    UnitService,
    'declared' | 'runtime' | 'supervisor' | 'imports' | 'parcels' | 'exchange'
  >
  readonly directory: Directory
  readonly coordination: { readonly permit: Pick<WorkPermit, 'isValid'> }
  /** Undefined if this node has no storage. */
  readonly snapshots: SnapshotStore | undefined
}

/** Handles a request of a member. The response is `refusal` if this node cannot answer it yet. */
export function serveMembers(
  { cluster }: ServiceRuntime,
  topic: string,
  answer: (bytes: Uint8Array) => Promise<Uint8Array | undefined> | Uint8Array | undefined,
  refusal = 'null',
): void {
  cluster.handle(topic, async (bytes, { from }) => {
    const isMember = memberByUid(cluster.state.members, from.uid) !== undefined
    return (isMember ? await answer(bytes) : undefined) ?? refusal
  })
}

export function serveSingleUnits(ports: OperatorPorts): void {
  serveMembers(ports.units.runtime, TOPIC, async (bytes) => {
    const { parcels } = ports.units
    const request = json.decode(REQUEST, parcels.isTicket(bytes) ? await parcels.unpack(bytes) : bytes)
    const supervisor = request && ports.units.supervisor(request.unit)
    const wait = supervisor?.status.wait?.reason
    if (supervisor === undefined || wait === 'state' || wait === 'stop') return undefined
    const reply = await execute(ports, supervisor, request!.command)
    // Safety: without the permit, another node may own the unit and have a later state.
    return reply && ports.coordination.permit.isValid
      ? parcels.packResponse(json.encode(REPLY, reply))
      : undefined
  })
}

/** Follows the unit to its owner, as a request does. Every command is idempotent. */
export async function askSingleUnit(
  { units: { runtime, parcels }, directory }: OperatorPorts,
  unit: string,
  command: ShardCommand,
): Promise<ShardReply> {
  const { cluster, clock } = runtime
  const request = json.encode(REQUEST, { unit, command })
  const untilMs = clock.nowMs() + DELIVERY_LIMITS.unitTimeoutMs
  const unlessLost = (error: unknown) => {
    if (!isSkeinError(error, 'ERR_SKEIN_UNREACHABLE') && !isSkeinError(error, 'ERR_SKEIN_QUARANTINED'))
      throw error
  }
  for (; clock.nowMs() < untilMs; await sleep(clock, LIMITS.askAgainMs)) {
    const { isAvailable, uid } = locate(directory.get(UNIT_PREFIX + unit), cluster.state)
    const timeoutMs = Math.ceil(untilMs - clock.nowMs())
    const send = (packed: Uint8Array) => cluster.request({ uid: uid! }, TOPIC, packed, { timeoutMs })
    const answer = isAvailable && (await parcels.send(request, send).catch(unlessLost))
    const reply = answer && json.decode(REPLY, answer)
    if (reply) return reply
  }
  throw new SkeinError(
    'ERR_SKEIN_UNREACHABLE',
    `${unit} has had no available owner for ${DELIVERY_LIMITS.unitTimeoutMs} ms; \`skein explain\` says why`,
  )
}

/** The entries of a unit's newest snapshot. The first of a singleton or job is its state. */
export async function storedEntriesOf(
  snapshots: SnapshotStore & Partial<Pick<ReplicatedStore, 'newest'>>,
  unit: string,
  clock: ShellClock,
): Promise<Entry[]> {
  const [newest] = await (snapshots.newest?.(unit) ?? snapshots.history(unit))
  const holders = newest === undefined ? snapshots.holders?.(unit) : undefined
  if (holders?.length) {
    const text = `the state of ${unit} is unavailable; start one of ${holders.join(', ')}`
    throw new SkeinError('ERR_SKEIN_STORAGE', text)
  }
  if (!unit.includes(SHARD_SIGN))
    return [...(await SingleTable.load(newest?.bytes, clock)).freeze(unit).entries()]
  return [...(await inSlices(readTable(newest?.bytes ?? new Uint8Array()), clock)).values()]
}

/** Resolves with undefined if the unit has left this node, or cannot be read yet. */
async function execute(
  ports: OperatorPorts,
  supervisor: UnitSupervisor,
  command: ShardCommand,
): Promise<ShardReply | undefined> {
  const [{ units }, { name }] = [ports, supervisor]
  const program = [...units.declared].find(({ offer }) => offer.group === name)?.program
  if (!program?.isPersisted) throw new Error(`${name} has no saved state; declare it with state`)
  if (command.type === 'show' || command.type === 'scan') {
    if (command.type === 'show' ? command.id !== name : command.after !== undefined) return { rows: [] }
    if (command.type === 'scan' && !command.withRecords)
      return { rows: [{ id: name, isRunning: supervisor.isRunning }] }
    return read(ports, supervisor, command.type === 'scan' && command.forCut === true)
  }
  const other = command.rows.find(({ id }) => id !== name)
  const fault = `${name} is a singleton or job, so its only id is ${JSON.stringify(name)}`
  if (other !== undefined && command.type === 'check') return { rows: [{ id: other.id, fault }] }
  if (other !== undefined) throw new Error(fault)
  const table = supervisor.isRunning ? supervisor.turns?.table : undefined
  if (command.type === 'post')
    return table?.unit.signal.aborted === false ? post(table, command.rows) : undefined
  const { record, keys } = command.rows.at(-1) ?? {}
  if (record === undefined && keys === undefined)
    throw new Error(`the state of ${name} cannot be deleted; import another instead`)
  const bytes = record === undefined ? undefined : Buffer.from(record, 'base64')
  if (command.type === 'replace')
    return (await units.imports.replace(supervisor, bytes, keys)) ? { rows: [] } : undefined
  const finding = bytes && program.stateType && (await checkImport(program.stateType, name, bytes))
  return { rows: finding === undefined ? [] : [finding] }
}

async function read(
  { units, snapshots, directory }: OperatorPorts,
  supervisor: UnitSupervisor,
  forCut: boolean,
): Promise<ShardReply | undefined> {
  const { name, turns } = supervisor
  const fence = fenceIn(directory.get(UNIT_PREFIX + name))
  const isStale = await supervisor.save('automatic').then(
    () => undefined,
    () => true,
  )
  const entries = await storedEntriesOf(snapshots!, name, units.runtime.clock).catch((error) => {
    // A holder has left during the read. The caller asks again.
    if (!isSkeinError(error, 'ERR_SKEIN_STORAGE') || !error.retryable) throw error
  })
  if (!entries || supervisor.status.state === 'stopping' || turns !== supervisor.turns) return undefined
  // A job whose first snapshot has failed has nothing that it could save for a cut.
  if (forCut && turns?.table && !(isStale && entries.every(({ state }) => state === undefined)))
    return cutOf(turns.table, isStale ? [name] : [])
  const hasMessages = entries.some(({ id }) => namesIn(id, 'outgoing') ?? namesIn(id, 'key'))
  // Only an export needs skein's own entries.
  const rows = (forCut ? entries : entries.slice(0, 1)).flatMap(({ id, state }) =>
    state ? { id, record: base64Of(state), ...(id === name && { isStale, hasMessages }) } : [],
  )
  return { rows, fence }
}
