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
import type { ReplicatedStore } from '../../snapshots/replication/replicated-snapshots.js'
import type { SnapshotStore } from '../../snapshots/snapshot-store.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import { locate, UNIT_PREFIX } from '../delivery/locate.js'
import { SingleTable } from '../exactly-once/single-table.js'
import type { UnitSupervisor } from '../lifecycle/supervisor.js'
import { readRecord } from '../state/stored-record.js'
import type { UnitService } from '../unit-service.js'
import { base64Of, COMMAND, REPLY, type Row, type ShardCommand, type ShardReply } from './commands.js'
import { checkImport } from './import-check.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'

const TOPIC = 'skein:unit-command'
const REQUEST = json.object({ unit: json.text, command: COMMAND })

export interface OperatorPorts {
  readonly units: Pick<UnitService, 'declared' | 'runtime' | 'supervisor' | 'imports'>
  readonly directory: Directory
  readonly coordination: { readonly permit: Pick<WorkPermit, 'isValid'> }
  /** Undefined if this node has no storage. */
  readonly snapshots: SnapshotStore | undefined
}

/** Handles a request of a member. The response is `null` if this node cannot answer it yet. */
export function serveMembers(
  { cluster }: ServiceRuntime,
  topic: string,
  answer: (bytes: Uint8Array) => Promise<Uint8Array | undefined> | Uint8Array,
): void {
  cluster.handle(topic, async (bytes, { from }) => {
    const isMember = memberByUid(cluster.state.members, from.uid) !== undefined
    return (isMember ? await answer(bytes) : undefined) ?? 'null'
  })
}

export function serveSingleUnits(ports: OperatorPorts): void {
  serveMembers(ports.units.runtime, TOPIC, async (bytes) => {
    const request = json.decode(REQUEST, bytes)
    const supervisor = request && ports.units.supervisor(request.unit)
    const wait = supervisor?.status.wait?.reason
    if (supervisor === undefined || wait === 'state' || wait === 'stop') return undefined
    const rows = await execute(ports, supervisor, request!.command)
    // Safety: without the permit, another node may own the unit and have a later state.
    return rows && ports.coordination.permit.isValid ? json.encode(REPLY, { rows }) : undefined
  })
}

/** Follows the unit to its owner, as a request does. Every command is idempotent. */
export async function askSingleUnit(
  { units: { runtime }, directory }: OperatorPorts,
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
    const answer =
      isAvailable && (await cluster.request({ uid: uid! }, TOPIC, request, { timeoutMs }).catch(unlessLost))
    const reply = answer && json.decode(REPLY, answer)
    if (reply) return reply
  }
  throw new SkeinError(
    'ERR_SKEIN_UNREACHABLE',
    `${unit} has had no available owner for ${DELIVERY_LIMITS.unitTimeoutMs} ms; \`skein explain\` says why`,
  )
}

/** The newest record of a singleton or job. An untouched initial state is none. */
export async function storedRowsOf(
  snapshots: SnapshotStore,
  unit: string,
  clock: ShellClock,
): Promise<Row[]> {
  const { record: bytes } = await SingleTable.load(await newestSnapshotOf(snapshots, unit), clock)
  return bytes === undefined || readRecord(bytes).isInitial ? [] : [{ id: unit, record: base64Of(bytes) }]
}

export async function newestSnapshotOf(
  snapshots: SnapshotStore & Partial<Pick<ReplicatedStore, 'newest'>>,
  unit: string,
): Promise<Uint8Array | undefined> {
  const [newest] = await (snapshots.newest?.(unit) ?? snapshots.history(unit))
  const holders = newest === undefined ? snapshots.holders?.(unit) : undefined
  if (!holders?.length) return newest?.bytes
  throw new SkeinError(
    'ERR_SKEIN_STORAGE',
    `the state of ${unit} is unavailable; start one of ${holders.join(', ')}`,
  )
}

/** Resolves with undefined if the unit has left this node, or cannot be read yet. */
async function execute(
  { units, snapshots }: OperatorPorts,
  supervisor: UnitSupervisor,
  command: ShardCommand,
): Promise<readonly Row[] | undefined> {
  const { name } = supervisor
  const program = [...units.declared].find(({ offer }) => offer.group === name)?.program
  if (!program?.isPersisted) throw new Error(`${name} has no saved state; declare it with state`)
  if (command.type === 'show' || command.type === 'scan') {
    if (command.type === 'show' ? command.id !== name : command.after !== undefined) return []
    if (command.type === 'scan' && !command.withRecords)
      return [{ id: name, isRunning: supervisor.isRunning }]
    const isStale = await supervisor.save('automatic').then(
      () => undefined,
      () => true,
    )
    const rows = await storedRowsOf(snapshots!, name, units.runtime.clock).catch((error) => {
      // A holder has left during the read. The caller asks again.
      if (!isSkeinError(error, 'ERR_SKEIN_STORAGE') || !error.retryable) throw error
    })
    return !rows || supervisor.status.state === 'stopping'
      ? undefined
      : rows.map((row) => ({ ...row, isStale }))
  }
  const other = command.rows.find(({ id }) => id !== name)
  const fault = `${name} is a singleton or job, so its only id is ${JSON.stringify(name)}`
  if (other !== undefined && command.type === 'check') return [{ id: other.id, fault }]
  if (other !== undefined) throw new Error(fault)
  const record = command.rows.at(-1)?.record
  if (record === undefined) throw new Error(`the state of ${name} cannot be deleted; import another instead`)
  const bytes = Buffer.from(record, 'base64')
  if (command.type === 'replace') return (await units.imports.replace(supervisor, bytes)) ? [] : undefined
  const finding = program.stateType && (await checkImport(program.stateType, name, bytes))
  return finding === undefined ? [] : [finding]
}
