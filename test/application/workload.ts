/** Makes random calls from every process that serves, and varies the speed of the application's database. */

import type { Fleet } from './fleet.js'
import { ledgerNames, ledgerOf, requestLedger, SINGLETON, type Write, write } from './ledgers.js'
import type { Traffic } from './plan.js'
import type { Process } from './process.js'
import { type Action, drawOptions, serviceActions } from './service-calls.js'
import { paddingOf } from './services.js'
import { type Choices, MONTH_MS, type World } from './world.js'

/** Well below the timeout of a send to a unit, so that slowness alone never excuses its loss. */
const SLOW_MAX_MS = 28_000
/** How long the backlog of a burst or a slow period may last. */
const BACKLOG_MS = 10_000
/** After this time, calls are rarer. That bounds the cost of a run with a long pause in its rollout. */
const BUSY_MS = 180_000

const BURST_MOMENTS: readonly (readonly string[])[] = [
  ['before'],
  ['during'],
  ['after'],
  ['after'],
  ['after'],
  ['before', 'during', 'after'],
]
/** Background work follows a change of membership at once, or after a round time. Bursts aim at these moments. */
const TIMERS_MS = [0, 250, 1000, 1000, 1000, 1000]

export class Workload {
  #burstsLeft = 4
  traffic: Traffic = 'steady'

  constructor(
    private readonly world: World,
    private readonly fleet: Fleet,
    private readonly choices: Choices,
  ) {}

  async run(): Promise<void> {
    const { world, choices } = this
    if (world.has('slowHandlers')) void this.#varyDatabase(choices.fork())
    while (world.isActive) {
      if (this.traffic === 'steady') {
        if (choices.chance(0.005)) this.#burst()
        void this.#overlappingCalls()
      }
      await world.test.sleep(choices.between(1, world.test.nowMs < BUSY_MS ? 1200 : 5000))
    }
  }

  /**
   * Draws the traffic for a step of an operation or a fault, and runs that step. Steady traffic would hide the bugs
   * that only the first call after the step can show.
   */
  async around<T>(step: () => Promise<T>): Promise<T> {
    const { world, choices } = this
    this.traffic = choices.oneOf(world.plan.traffic)
    const sweepsAt = this.traffic === 'bursts' ? choices.oneOf(BURST_MOMENTS) : []
    const { latencyMs, diskMs } = world.plan
    if (sweepsAt.includes('before')) this.sweep()
    if (sweepsAt.includes('during'))
      this.#after(choices.between(0, 30 * (latencyMs + diskMs)), () => this.sweep())
    const result = await step()
    // Only the first save of a shard meets the change, so the ledgers aim at different moments.
    if (sweepsAt.includes('after'))
      for (const ledger of ledgerNames(world)) {
        const shiftMs = choices.oneOf([0, 0, -2, -1, 1]) * Math.max(1, latencyMs)
        this.#after(choices.oneOf(TIMERS_MS) + shiftMs, () => this.#callBoth(ledger))
      }
    return result
  }

  /** Calls a share of the ledgers at once. Without `caller`, each call draws one. */
  sweep(share = 1, caller?: Process): void {
    for (const ledger of ledgerNames(this.world))
      if (this.choices.chance(share)) this.#callBoth(ledger, caller)
  }

  /** Calls the ledger, and one of the services. */
  #callBoth(ledger: string, from = this.#drawCaller()): void {
    const { world, fleet, choices } = this
    if (from === undefined) return
    if (from.node !== undefined || ledger !== SINGLETON)
      choices.oneOf(this.#ledgerActions(from, ledger))(false)
    choices.oneOf(serviceActions(world, fleet, choices, from))(false)
  }

  #after(delayMs: number, call: () => void): void {
    if (delayMs < 1) call()
    else void this.world.test.sleep(delayMs).then(() => this.world.isActive && call())
  }

  async #varyDatabase(choices: Choices): Promise<void> {
    const { world } = this
    for (;;) {
      await world.test.sleep(choices.between(BACKLOG_MS, 50_000))
      if (!world.isActive) return
      const [end, forMs] = [world.history.begin('slow'), choices.oneOf([6000, 20_000, SLOW_MAX_MS])]
      world.databaseMs = choices.oneOf([100, 1000, 1500, 2000])
      world.history.note(`a query takes ${world.databaseMs} ms for ${forMs} ms`)
      for (let bursts = choices.between(1, 2); bursts > 0; bursts--) this.#burst()
      await world.test.sleep(forMs)
      world.databaseMs = 0
      end(BACKLOG_MS)
    }
  }

  /** Calls follow each other within the time of a save, and those to a ledger go to the same one. */
  async #overlappingCalls(): Promise<void> {
    const { world, choices } = this
    const ledger = choices.oneOf(ledgerNames(world))
    for (let left = choices.between(1, 4); left > 0; left--) {
      this.#drawAction(ledger)?.(false)
      await world.test.sleep(choices.between(0, 2 * world.plan.latencyMs))
    }
  }

  #burst(): void {
    const { world, choices } = this
    if (!world.has('bursts') || this.#burstsLeft-- <= 0) return
    const [ledger, count] = [choices.oneOf(ledgerNames(world)), choices.between(100, 400)]
    // Either one caller repeats an action, or all kinds of calls compete for the same queues.
    const repeated = choices.chance(0.3) ? this.#drawAction(ledger) : undefined
    world.history.note(`a burst of ${count} calls`)
    world.history.begin('slow')(BACKLOG_MS)
    for (let index = 0; index < count; index++) (repeated ?? this.#drawAction(ledger))?.(true)
  }

  #drawCaller(): Process | undefined {
    const callers = this.world.processes.filter(({ isServing, paused }) => isServing && paused === undefined)
    return callers.length === 0 ? undefined : this.choices.oneOf(callers)
  }

  #drawAction(ledger: string): Action | undefined {
    const from = this.#drawCaller()
    if (from === undefined) return undefined
    // A client cannot address a singleton.
    const toLedger = this.choices.chance(0.65) && (from.node !== undefined || ledger !== SINGLETON)
    return this.choices.oneOf(
      toLedger
        ? this.#ledgerActions(from, ledger)
        : serviceActions(this.world, this.fleet, this.choices, from),
    )
  }

  #ledgerActions(from: Process, to: string): Action[] {
    const { world, choices } = this
    const request: Action = (isInBurst) =>
      world.history.call('request', from, to, (call) =>
        requestLedger(
          world,
          call,
          choices.chance(0.3) ? undefined : this.#drawWrite(to, isInBurst),
          drawOptions(choices),
        ),
      )
    const send: Action = (isInBurst) =>
      world.history.call('send', from, to, ({ id }) =>
        ledgerOf(from, to).send(write, { id, ...this.#drawWrite(to, isInBurst), padding: paddingOf(id) }),
      )
    return [...(world.has('requests') ? [request] : []), ...(world.has('sends') ? [send] : [])]
  }

  /** The writes of a burst do not wait for the network, so that their backlog ends within `BACKLOG_MS`. */
  #drawWrite(to: string, isInBurst: boolean): Write {
    const { world, choices } = this
    const names = ledgerNames(world)
    // Calls go only to later ledgers, because a cycle would deadlock.
    const later = isInBurst ? [] : names.slice(names.indexOf(to) + 1)
    const isEntity = to !== SINGLETON
    // A save also stores other entities of the shard, which would leave little for a handover to save.
    const saveShare = world.has('manualSaves') ? 0.1 : 0.4
    const mayInvalidate = world.has('schemas') && !world.plan.isGraceful
    const effects = [
      isEntity && world.has('deletes') ? 'delete' : undefined,
      isEntity && world.has('passivation') ? 'passivate' : undefined,
      // Without automatic saves, only an undo removes an invalid state.
      mayInvalidate && (world.has('undo') || !world.has('manualSaves')) ? 'invalidate' : undefined,
    ] as const
    return {
      alarmAfterMs:
        isEntity && world.has('alarms') && choices.chance(0.3)
          ? choices.oneOf([
              0,
              0,
              500,
              8000,
              world.has('dateSteps') ? MONTH_MS : world.isBusy ? 30_000 : 90_000,
            ])
          : undefined,
      nested:
        world.has('nestedCalls') && later.length > 0 && choices.chance(0.2)
          ? choices.oneOf(later)
          : undefined,
      effect: choices.chance(0.2)
        ? choices.oneOf(effects)
        : !isInBurst && choices.chance(saveShare)
          ? 'save'
          : undefined,
    }
  }
}
