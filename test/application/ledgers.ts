/** The stateful half of the application. A ledger is an entity or a singleton that adds a revision for each write. */
import { z } from 'zod'
import {
  dispatch,
  isSkeinError,
  message,
  on,
  type StatefulEntityContext,
  type Unit,
  type UnitContext,
  type UnitRequestOptions,
} from '../../src/index.js'
import { type Call, INITIAL } from './history.js'
import type { Process } from './process.js'
import { REJECTED, rejection, type World } from './world.js'

const schema = z.object({
  revision: z.number(),
  /** The number of revisions, in a unit that differs in each version of the state. */
  total: z.number().min(0),
  /** The alarm that has yet to succeed. */
  alarm: z.object({ dueMs: z.number() }).nullable(),
})
export type Ledger = z.infer<typeof schema>

export interface Write {
  readonly alarmAfterMs?: number | undefined
  /** Another ledger that the handler writes to first. */
  readonly nested?: string | undefined
  readonly effect?: 'save' | 'passivate' | 'invalidate' | undefined
}

export const write = message<Write & { id: number }, Ledger>('ledger.write')
const read = message<{ id: number }, Ledger>('ledger.read')

export const GROUP = 'ledgers'
export const SINGLETON = 'ledger-singleton'
const HOUR_MS = 3_600_000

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
  { history }: World,
  call: Call,
  change: Write | undefined,
  options: UnitRequestOptions = {},
): Promise<Ledger> {
  const { id, from, to, startMs } = call
  call.idempotent = options.idempotent ?? false
  call.isInvalid = change?.effect === 'invalidate'
  call.timeoutMs = options.timeoutMs ?? 60_000
  try {
    const ledger = await ledgerOf(from, to).request(change ? write : read, { ...change, id }, options)
    if (!from.isCrashed) history.observe('response', to, ledger.revision, startMs)
    return ledger
  } catch (error) {
    if (!from.isCrashed && isSkeinError(error, 'ERR_SKEIN_REMOTE_ERROR') && error.cause?.code === REJECTED)
      history.observe('error', to, Number(error.cause.message), startMs)
    throw error
  }
}

export function declareLedgers(world: World, process: Process, version: number): void {
  const node = process.node!
  const optionsOf = (handlers: Handlers) => ({
    state: { revision: INITIAL, total: 0, alarm: null } as Ledger,
    schema: world.has('schemas') ? schema : undefined,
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
    ...(world.has('alarmInStart') && {
      start: ({ alarm }, context) =>
        alarm && context.setAlarm({ afterMs: Math.max(30_000, alarm.dueMs - world.test.nowMs) }),
    }),
  })
  if (world.has('singleton')) node.singleton<Ledger>(SINGLETON, optionsOf(new Handlers(world, process, 0)))
}

class Handlers {
  /** The instances with a handler in progress. */
  readonly #busy = new Set<UnitContext>()

  constructor(
    private readonly world: World,
    private readonly process: Process,
    private readonly version: number,
  ) {}

  read(id: number, ledger: Ledger, context: UnitContext): Ledger {
    return this.#turn(ledger, context, () => {
      this.world.history.handled(id, this.process)
      return ledger
    })
  }

  write(change: Write & { id: number }, ledger: Ledger, context: UnitContext): Ledger | Promise<Ledger> {
    const { world, process } = this
    return this.#turn(ledger, context, () => {
      world.history.handled(change.id, process)
      // The state changes before the wait, so that a snapshot in mid-handler would store half a change.
      ledger.total += this.version + 1
      const finish = () => this.#finishWrite(change, ledger, context as StatefulEntityContext)
      if (change.nested === undefined) return world.afterQuery(process, finish) as Ledger | Promise<Ledger>
      const nested = world.history.call('request', process, change.nested, (call) =>
        requestLedger(world, call, {}, { timeoutMs: 3000, signal: context.signal }),
      )
      return world.after(nested, process, finish) as Promise<Ledger>
    })
  }

  alarm(ledger: Ledger, context: StatefulEntityContext): unknown {
    const { world, process } = this
    return this.#turn(ledger, context, () => {
      if (ledger.alarm === null) return
      const { dueMs } = ledger.alarm
      world.history.observe('alarm', context.id, ledger.revision)
      if (world.test.nowMs < dueMs)
        world.history.violate(
          'no alarm fires early',
          `${context.id} at ${world.test.nowMs} ms, due at ${dueMs} ms`,
        )
      return world.afterQuery(process, () => {
        if (world.areAlarmsBroken || world.shouldThrow(0.3)) {
          // The run ends before this time, so only a retry completes the alarm.
          if (world.choices.chance(0.3)) context.setAlarm({ afterMs: HOUR_MS })
          throw rejection('the alarm failed')
        }
        ledger.total += this.version + 1
        ledger.revision = world.history.revise(ledger.revision)
        ledger.alarm = null
        if (world.choices.chance(0.2)) this.#setAlarm(ledger, context, world.choices.oneOf([0, 5000]))
      })
    })
  }

  #finishWrite({ alarmAfterMs, effect }: Write, ledger: Ledger, context: StatefulEntityContext) {
    const { world } = this
    ledger.revision = world.history.revise(ledger.revision)
    const revision = world.history.revisions[ledger.revision]!
    world.history.trace(
      `${this.process.name} writes revision ${ledger.revision} of ${context.id ?? SINGLETON} after ${revision.parent}`,
    )
    if (alarmAfterMs !== undefined) this.#setAlarm(ledger, context, alarmAfterMs)
    if (effect === 'save') return context.save().then(() => ledger)
    if (effect === 'passivate') context.passivate()
    if (effect === 'invalidate') {
      ledger.total = -1
      revision.mustBeDiscarded = true
    } else if (world.shouldThrow(0.1)) {
      revision.mustBeDiscarded = world.has('undo')
      throw rejection(String(revision.mustBeDiscarded ? revision.parent : ledger.revision))
    }
    return ledger
  }

  #setAlarm(ledger: Ledger, context: StatefulEntityContext, afterMs: number): void {
    ledger.alarm = { dueMs: this.world.test.nowMs + afterMs }
    context.setAlarm({ afterMs })
  }

  /** Checks what every handler may assume, and runs it. */
  #turn<T>(ledger: Ledger, context: UnitContext, handle: () => T): T {
    const { history, test } = this.world
    this.process.requireAlive()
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
