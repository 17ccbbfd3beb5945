/**
 * Tells the other members what only this node knows: which of its units and lock claims are waiting, and the
 * faults of its units, calls, disk and clock. The report is a directory record, which exists only during a wait or a fault, and
 * changes at most once per `shareEveryMs`.
 */

import { contextNeutral } from '../../base/platform/async-context.js'
import type { WorkWait } from '../../cluster/diagnostics/work-waits.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { FAULT_KINDS } from '../../cluster/text/unit-faults.js'
import { memberByUid } from '../../membership/model/member-index.js'
import { BRIEF_FAILURE_MS, type FailingType } from '../../messaging/metering/failing-types.js'
import * as json from '../../wire/json.js'
import type { Directory, DirectoryRecord, JsonValue } from '../directory/directory.js'
import { DIRECTORY_LIMITS } from '../directory/limits.js'
import type { LocalFault } from '../units/operator/fault-tracker.js'
import { OWNERSHIP_LIMITS as LIMITS } from './limits.js'

const PREFIX = 'waits/'
const REASONS = ['lease', 'owner', 'reports', 'standby', 'coordinator', 'state', 'start', 'stop', 'host']

/** `sinceMs` is on this node's clock. In a record it is relative to the write, so no clocks are compared. */
export type Wait = Omit<WorkWait, 'why' | 'forMs'> & {
  readonly sinceMs: number
  readonly detail?: string | undefined
}

export interface WaitReport {
  readonly waits: readonly Wait[]
  readonly omitted: number
  readonly faults: readonly LocalFault[]
  readonly calls: readonly FailingType[]
  readonly disk?: { readonly fault: string; readonly sinceMs: number } | undefined
  readonly clock?: string | undefined
}

const FAULT = json.object<LocalFault>({
  reason: json.oneOf(...(Object.keys(FAULT_KINDS) as LocalFault['reason'][])),
  name: json.text,
  messageType: json.optional(json.text),
  count: json.count,
  messages: json.optional(json.count),
  ids: json.list(json.text),
  sinceMs: json.finite,
  detail: json.optional(json.text),
})

const FAILING_TYPE = json.object<FailingType>({
  direction: json.oneOf('in', 'out'),
  type: json.text,
  unit: json.text,
  sinceMs: json.finite,
  detail: json.text,
  isPartial: json.optional(json.flag),
})

export class SharedWaits {
  readonly #runtime: ServiceRuntime
  readonly #directory: Directory
  readonly #report: () => WaitReport
  /** When the current record of each key arrived. */
  readonly #arrivals = new Map<string, number>()
  #writtenContent: string | undefined
  #timer: { cancel(): void } | undefined
  #isClosed = false

  constructor(runtime: ServiceRuntime, directory: Directory, report: () => WaitReport) {
    this.#runtime = runtime
    this.#directory = directory
    this.#report = report
    const { cluster, clock } = runtime
    directory.onChange(
      contextNeutral(({ key, value }) => {
        if (!key.startsWith(PREFIX)) return
        if (value === undefined) this.#arrivals.delete(key)
        else this.#arrivals.set(key, clock.nowMs())
      }),
    )
    cluster.on('memberRemoved', ({ member }) => {
      const key = PREFIX + member.nodeId
      if (uidOf(directory.get(key)) === member.uid && cluster.state.leader?.uid === cluster.self.uid)
        this.#write(key)
    })
    cluster.on('closed', () => {
      this.#isClosed = true
      this.#timer?.cancel()
    })
  }

  get isWatching(): boolean {
    return this.#timer !== undefined
  }

  /** Call it when a wait may have begun. The checks continue until nothing waits. */
  watch(): void {
    if (this.#isClosed) return
    this.#timer ??= this.#runtime.clock.schedule(LIMITS.shareEveryMs, () => this.#share())
  }

  /** The reports of the other reachable members. Malformed and unknown parts are skipped. */
  others(): (WaitReport & { readonly nodeId: string })[] {
    const { self, members } = this.#runtime.cluster.state
    const nowMs = this.#runtime.clock.nowMs()
    return this.#directory.list(PREFIX).flatMap((record) => {
      const author = memberByUid(members, uidOf(record) ?? '')
      if (author?.reachability !== 'reachable' || author.uid === self.uid) return []
      const value = record.value as unknown as WaitReport
      const { waits, omitted, faults, calls, disk } = value
      const report = {
        waits: Array.isArray(waits) ? waits.filter(isWait) : [],
        omitted: Number.isSafeInteger(omitted) ? omitted : 0,
        faults: [faults].flat().flatMap((fault) => json.read(FAULT, fault) ?? []),
        calls: json.read(json.list(FAILING_TYPE), calls) ?? [],
        disk: typeof disk?.fault === 'string' && Number.isFinite(disk.sinceMs) ? disk : undefined,
        clock: json.read(json.text, value.clock),
      }
      return { nodeId: author.nodeId, ...shifted(report, this.#arrivals.get(record.key) ?? nowMs) }
    })
  }

  #share(): void {
    this.#timer = undefined
    const { cluster, clock } = this.#runtime
    const { uid, nodeId } = cluster.self
    const all = this.#report()
    if (!hasNothing(all)) this.watch()
    const report = bounded(shifted(all, -clock.nowMs()))
    const isEmpty = hasNothing(report)
    // Compare without `sinceMs`: it is relative to now, so it would cause a write in every check.
    const content = isEmpty
      ? undefined
      : JSON.stringify({ uid, ...report }, (key, value) => (key === 'sinceMs' ? undefined : value))
    if (content === this.#writtenContent) return
    this.#writtenContent = content
    this.#write(PREFIX + nodeId, isEmpty ? undefined : JSON.parse(JSON.stringify({ uid, ...report })))
  }

  #write(key: string, value?: JsonValue): void {
    try {
      if (value === undefined) this.#directory.remove(key)
      else this.#directory.put(key, value)
    } catch (err) {
      this.#runtime.logger.debug({ err }, 'the waits of a node were not recorded in the directory')
    }
  }
}

function hasNothing({ waits, faults, calls, disk, clock }: WaitReport): boolean {
  return waits.length + faults.length + calls.length === 0 && disk === undefined && clock === undefined
}

function uidOf(record: DirectoryRecord | undefined): string | undefined {
  const { uid } = (record?.value ?? {}) as { uid?: unknown }
  return typeof uid === 'string' ? uid : undefined
}

function shifted({ waits, faults, calls, disk, ...rest }: WaitReport, byMs: number): WaitReport {
  const shift = <T extends { sinceMs: number }>(one: T) => ({ ...one, sinceMs: one.sinceMs + byMs })
  return {
    ...rest,
    waits: waits.map(shift),
    faults: faults.map(shift),
    calls: calls.map(shift),
    disk: disk && shift(disk),
  }
}

/** Keeps the first waits that are worth reporting and fit a record. Its times are relative to now. */
function bounded({ waits: all, faults: allFaults, calls: allCalls, ...rest }: WaitReport): WaitReport {
  const lasting = all.filter(({ reason, sinceMs }) => reason === 'owner' || -sinceMs >= LIMITS.briefWaitMs)
  const waits = lasting.slice(0, LIMITS.sharedWaitsMax)
  while (Buffer.byteLength(JSON.stringify(waits)) > DIRECTORY_LIMITS.valueBytesMax / 2) waits.pop()
  const faults = allFaults.slice(0, LIMITS.sharedWaitsMax)
  while (Buffer.byteLength(JSON.stringify(faults)) > DIRECTORY_LIMITS.valueBytesMax / 3) faults.pop()
  const calls = allCalls.filter(({ sinceMs }) => -sinceMs >= BRIEF_FAILURE_MS).slice(0, LIMITS.sharedWaitsMax)
  const report = { ...rest, waits, omitted: lasting.length - waits.length, faults, calls }
  // The rest of the record has the uid.
  while (
    calls.length > 0 &&
    Buffer.byteLength(JSON.stringify(report)) > 0.95 * DIRECTORY_LIMITS.valueBytesMax
  )
    calls.pop()
  return report
}

function isWait(wait: Partial<Wait> | null): boolean {
  return (
    (wait?.kind === 'unit' || wait?.kind === 'lock') &&
    typeof wait.name === 'string' &&
    Number.isSafeInteger(wait.count) &&
    REASONS.includes(wait.reason ?? '') &&
    Array.isArray(wait.nodes) &&
    wait.nodes.every((node) => typeof node === 'string') &&
    Number.isFinite(wait.sinceMs) &&
    typeof (wait.detail ?? '') === 'string'
  )
}
