/** The stateful half of the application. A ledger is an entity or a singleton that adds a revision for each write. */
import { z } from 'zod'
import {
  type ClockedEntityContext,
  dispatch,
  message,
  on,
  type Unit,
  type UnitContext,
  type UnitRequestOptions,
} from '../../src/node/index.js'
import { checkFirstWrite, checkReceipt } from './check-copies.js'
import { checkAlarmDelay, checkDate } from './check-delays.js'
import { type Call, INITIAL } from './history.js'
import { checkOwner } from './one-owner.js'
import type { Process } from './process.js'
import { MONTH_MS, REJECTED, rejection, type World } from './world.js'

const schema = z.object({
  revision: z.number(),
  /** The number of revisions, in a unit that differs in each version of the state. */
  total: z.number().min(0),
  /** The alarm that has yet to succeed. */
  alarm: z.object({ dueMs: z.number() }).nullable(),
})
export type Ledger = z.infer<typeof schema>

export interface Write {
  readonly padding?: string | undefined
  readonly alarmAfterMs?: number | undefined
  /** Another ledger that the handler writes to first. */
  readonly nested?: string | undefined
  readonly effect?: 'save' | 'delete' | 'passivate' | 'invalidate' | undefined
}

export const write = message<Write & { id: number }, Ledger, { REJECTED: undefined }>('ledger.write', {
  errors: { REJECTED: true },
})
const read = message<{ id: number }, Ledger>('ledger.read')

export const GROUP = 'ledgers'
export const SINGLETON = 'ledger-singleton'
const ALARMS_MAX = 4
const YEAR_MS = 12 * MONTH_MS

export const isLedger = (name: string): boolean => name.startsWith('ledger-')

export function ledgerNames(world: World): string[] {
  const entities = Array.from({ length: world.plan.entities }, (_, index) => `ledger-${index}`)
  return world.has('singleton') ? [...entities, SINGLETON] : entities
}

export function ledgerOf(from: Process, name: string): Unit {
  return name === SINGLETON ? from.node!.unit(name) : from.ledgers!.entity(name)
}

/** Writes to a ledger, or reads it if there is no `change`. Records the revision that the outcome shows. */
export async function requestLedger(
  world: World,
  call: Call,
  change: Write | undefined,
  options: UnitRequestOptions = {},
): Promise<Ledger> {
  const { history } = world
  const { id, from, to, startMs } = call
  const isAutomatic = !world.has('manualSaves')
  call.idempotent = options.idempotent ?? false
  call.isInvalid = change?.effect === 'invalidate'
  call.timeoutMs = options.timeoutMs ?? 60_000
  try {
    const ledger = await ledgerOf(from, to).request(change ? write : read, { ...change, id }, options)
    if (from.isCrashed) return ledger
    history.observe('response', to, ledger.revision, isAutomatic || change?.effect === 'save', startMs)
    if (isAutomatic) void checkFirstWrite(world, call)
    return ledger
  } catch (error) {
    if (!from.isCrashed && write.isError(error, REJECTED))
      history.observe('error', to, Number(error.cause.message), isAutomatic, startMs)
    throw error
  }
}

export function declareLedgers(world: World, process: Process, version: number): void {
  const node = process.node!
  const optionsOf = (handlers: Handlers) => ({
    state: { revision: INITIAL, total: 0, alarm: null } as Ledger,
    schema: world.has('schemas') ? schema : undefined,
    autoSave: !world.has('manualSaves'),
    undoOnError: world.has('undo'),
    handle: dispatch<[Ledger, Uint8Array, UnitContext]>(
      on(write, (change, ledger, context) => handlers.write(change, ledger, context)),
      on(read, ({ id }, ledger, context) => handlers.read(id, ledger, context), { readOnly: true }),
    ),
  })
  const handlers = new Handlers(world, process, version)
  process.ledgers = node.sharded<Ledger>(GROUP, {
    ...optionsOf(handlers),
    shards: world.plan.shards,
    passivateAfterMs: world.has('passivation') ? 2000 : undefined,
    ...(version > 0 && {
      version,
      migrate: (old: Ledger, from: number) => ({ ...old, total: (old.total / (from + 1)) * (version + 1) }),
    }),
    ...(world.has('alarms') && { alarm: (ledger, context) => handlers.alarm(ledger, context) }),
    ...(world.has('alarms') && world.has('alarmConcurrency') && { alarmConcurrency: ALARMS_MAX }),
    ...(world.has('alarmInStart') && {
      start: ({ alarm }, context) =>
        alarm && context.setAlarm({ afterMs: Math.max(30_000, alarm.dueMs - context.now()) }),
    }),
  })
  if (world.has('singleton')) node.singleton<Ledger>(SINGLETON, optionsOf(new Handlers(world, process, 0)))
}

class Handlers {
  /** The instances with a handler in progress. */
  readonly #busy = new Set<UnitContext>()
  readonly #alarms = new Set<UnitContext>()

  constructor(
    private readonly world: World,
    private readonly process: Process,
    private readonly version: number,
  ) {}

  read(id: number, ledger: Ledger, context: UnitContext): Ledger {
    return this.#turn(ledger, context, () => {
      this.#noteHandling(id, context)
      return { ...ledger, revision: this.#revisionOf(ledger, context) }
    })
  }

  write(change: Write & { id: number }, ledger: Ledger, context: UnitContext): Ledger | Promise<Ledger> {
    const { world, process } = this
    return this.#turn(ledger, context, () => {
      this.#noteHandling(change.id, context)
      const begin = () => (ledger.total += this.version + 1)
      let awaited: Call | undefined
      const finish = () => this.#finishWrite(change, ledger, context as ClockedEntityContext, awaited)
      if (change.nested === undefined) {
        // The state changes before the wait, so that a snapshot in mid-handler would store half a change.
        begin()
        return world.afterQuery(process, finish) as Ledger | Promise<Ledger>
      }
      // With the signal, the application asks for its call to fail if it delays a handover.
      const signal = world.plan.isGraceful ? undefined : context.signal
      const nested = world.history.call('request', process, change.nested, (call) => {
        awaited = call
        call.signal = signal
        call.isOutgoing = !world.has('manualSaves') && !world.plan.isGraceful
        // Without faults, the outer call never ends first, so its cancellation needs no excuse.
        const parent = world.plan.isGraceful ? context : undefined
        return requestLedger(world, call, {}, { timeoutMs: 3000, signal, parent })
      })
      // A request saves the changes so far, so they follow it.
      return world.after(nested, process, () => {
        begin()
        return finish()
      }) as Promise<Ledger>
    })
  }

  alarm(ledger: Ledger, context: ClockedEntityContext): unknown {
    const { world } = this
    const running = [...this.#alarms].filter(({ signal }) => !signal.aborted)
    if (world.has('alarmConcurrency') && running.length >= ALARMS_MAX)
      world.history.violate('alarmConcurrency bounds the alarms', `${context.id} at ${world.test.nowMs} ms`)
    const result = this.#fire(ledger, context)
    if (!(result instanceof Promise)) return result
    this.#alarms.add(context)
    return result.finally(() => this.#alarms.delete(context))
  }

  #fire(ledger: Ledger, context: ClockedEntityContext): unknown {
    const { world, process } = this
    return this.#turn(ledger, context, () => {
      if (ledger.alarm === null) return
      const { dueMs } = ledger.alarm
      world.history.observe('alarm', context.id, ledger.revision, !world.has('manualSaves'))
      checkDate(world, context)
      if (context.now() < dueMs)
        world.history.violate(
          'no alarm fires early',
          `${context.id} at ${world.test.nowMs} ms, ${dueMs - context.now()} ms before its time`,
        )
      checkAlarmDelay(world, context.id, context.now() - dueMs)
      return world.afterQuery(process, () => {
        if (world.areAlarmsBroken || world.shouldThrow(0.3)) {
          // The run ends before this time, so only a retry completes the alarm.
          if (world.choices.chance(0.3)) context.setAlarm({ afterMs: YEAR_MS })
          throw rejection('the alarm failed')
        }
        ledger.total += this.version + 1
        ledger.revision = world.history.revise(ledger.revision)
        ledger.alarm = null
        if (world.isActive && world.choices.chance(0.3)) return this.#repeatWithSave(ledger, context, dueMs)
        if (world.choices.chance(0.2)) this.#setAlarm(ledger, context, world.choices.oneOf([0, 5000]))
        return undefined
      })
    })
  }

  /** A save stores the state and the next alarm together. If a throw took that back, an alarm would fire early. */
  async #repeatWithSave(ledger: Ledger, context: ClockedEntityContext, dueMs: number): Promise<void> {
    const { world } = this
    this.#setAlarm(ledger, context, 5000)
    try {
      await this.#save(context)
    } catch (error) {
      // The alarm that is firing will be retried.
      ledger.alarm = { dueMs }
      throw error
    }
    world.history.observe('alarm', context.id, ledger.revision, true)
    if (world.shouldThrow(0.5)) throw rejection('the alarm failed after its save')
  }

  #finishWrite(
    { id, alarmAfterMs, effect }: Write & { id: number },
    ledger: Ledger,
    context: ClockedEntityContext,
    awaited: Call | undefined,
  ) {
    const { world } = this
    const parent = this.#revisionOf(ledger, context)
    if (context.id !== undefined) checkDate(world, context)
    if (effect === 'delete') return this.#delete(parent, context)
    ledger.revision = world.history.revise(parent, id)
    const revision = world.history.revisions[ledger.revision]!
    revision.awaited = awaited
    world.history.trace(
      `${this.process.name} writes revision ${ledger.revision} of ${context.id ?? SINGLETON} after ${parent}`,
    )
    if (alarmAfterMs !== undefined) this.#setAlarm(ledger, context, alarmAfterMs)
    if (effect === 'save') return this.#save(context).then(() => ledger)
    if (effect === 'passivate') context.passivate()
    if (effect === 'invalidate') {
      ledger.total = -1
      revision.mustBeDiscarded = true
    } else if (world.shouldThrow(0.1)) {
      revision.mustBeDiscarded = world.has('undo')
      throw rejection(String(revision.mustBeDiscarded ? parent : ledger.revision))
    } else if (world.has('manualSaves'))
      world.history.observe('handler', context.id ?? SINGLETON, ledger.revision, false)
    return ledger
  }

  /** Leaves half a change in the state, so that a handler notices if that state ever returns. */
  #delete(parent: number, context: ClockedEntityContext): Ledger {
    const { history } = this.world
    const revision = history.delete(context.id, parent, context.fence)
    history.trace(`${this.process.name} deletes ${context.id} as revision ${revision} after ${parent}`)
    context.delete()
    return { revision, total: 0, alarm: null }
  }

  /** Call it just after a change. */
  async #save(context: ClockedEntityContext): Promise<void> {
    const { world, process } = this
    const startMs = world.test.nowMs
    const receipt = await context.save({ receipt: true })
    process.requireAlive()
    checkReceipt(world, process, receipt, startMs)
  }

  #setAlarm(ledger: Ledger, context: ClockedEntityContext, afterMs: number): void {
    ledger.alarm = { dueMs: context.now() + afterMs }
    context.setAlarm({ afterMs })
  }

  #revisionOf({ revision }: Ledger, context: UnitContext): number {
    return this.world.history.revisionOf((context as ClockedEntityContext).id ?? SINGLETON, revision)
  }

  #noteHandling(id: number, { name, fence }: UnitContext): void {
    const { history } = this.world
    history.handled(id, this.process)
    history.calls[id]!.owner = { unit: name, fence }
  }

  /** Checks what every handler may assume, and runs it. */
  #turn<T>(ledger: Ledger, context: UnitContext, handle: () => T): T {
    const { history, test } = this.world
    this.process.requireAlive()
    checkOwner(this.world, this.process, context)
    const { depth, mustBeDiscarded } = history.revisions[ledger.revision]!
    const violate = (rule: string) =>
      history.violate(rule, `${this.process.name} got ${JSON.stringify(ledger)} at ${test.nowMs} ms`)
    if (this.#busy.has(context)) violate('an instance runs one handler at a time')
    if (mustBeDiscarded) violate('an undone or invalid change is discarded')
    if (ledger.total !== depth * (this.version + 1)) violate('a state is whole, and migrated exactly once')
    const result = handle()
    if (!(result instanceof Promise)) return result
    this.#busy.add(context)
    return result.finally(() => this.#busy.delete(context)) as T
  }
}
