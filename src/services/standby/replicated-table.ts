/**
 * Connects the coordinator's table of units and locks to the node for one term: requests, a timer and the
 * authority record. `Primary` decides what to send to the standby. Units and locks write with `grant`, and
 * wait for `whenStored` before they tell the new holder. Rule numbers refer to docs/internals/rules.md.
 */

import type { Uid } from '../../base/address.js'
import { OneTimer } from '../../base/time/clock.js'
import { NO_DEADLINE, type ServiceRuntime } from '../../cluster/service-runtime.js'
import { decodeAnswer, encode } from './codec.js'
import type { CopyStore } from './protocol/copy-store.js'
import {
  type Answer,
  type Call,
  type Entry,
  STANDBY_LIMITS,
  type StandbyEffect,
  type TermId,
  type Update,
  type Value,
} from './protocol/messages.js'
import { Primary, type PrimaryView } from './protocol/primary.js'

export const STANDBY_TOPIC = 'skein:standby'

export interface TablePorts {
  readonly runtime: ServiceRuntime
  readonly store: CopyStore
  proposeCopies(uids: readonly Uid[]): void
  /** `recovered` has been set. */
  onRecovered(): void
}

/** The table that an earlier coordinator has left. */
export interface RecoveredTable {
  readonly term: number
  readonly entries: readonly Entry[]
}

export class ReplicatedTable {
  recovered: RecoveredTable | undefined
  readonly #primary: Primary
  readonly #timer: OneTimer
  readonly #previousTerm: number
  readonly #effects: StandbyEffect[] = []
  /** In order of position. */
  readonly #waiters: { readonly position: number; readonly then: (isStored: boolean) => void }[] = []
  #timerAtMs = Number.POSITIVE_INFINITY
  #isStepQueued = false
  #isClosed = false

  constructor(
    id: TermId,
    view: PrimaryView,
    private readonly ports: TablePorts,
  ) {
    this.#primary = new Primary(id, view, ports.store, (effect) => this.#effects.push(effect))
    this.#previousTerm = view.copies?.term ?? 0
    this.#timer = new OneTimer(ports.runtime.clock, () => {
      this.#timerAtMs = Number.POSITIVE_INFINITY
      this.#step()
    })
    this.#stepSoon()
  }

  get id(): TermId {
    return this.#primary.id
  }

  get isSealed(): boolean {
    return this.#primary.isSealed
  }

  /** True if all grants so far may take effect. */
  get isStored(): boolean {
    return !this.#isClosed && this.#primary.stored >= this.#primary.granted
  }

  /** Sets an entry that must not take effect before `whenStored` says so. */
  grant(key: string, value: Value): void {
    if (this.#isClosed) return
    this.#primary.grant(key, value)
    this.#stepSoon()
  }

  /** Sets or deletes an entry that the next coordinator can do without. */
  note(key: string, value: Value | undefined): void {
    if (this.#isClosed) return
    this.#primary.note(key, value)
    if (this.#timerAtMs === Number.POSITIVE_INFINITY) this.#stepSoon()
  }

  /** Makes `whenStored` wait for the notes so far too. */
  requireAll(): void {
    this.#primary.requireAll()
  }

  /** B1: calls back when all grants so far may take effect, or with false if the term ends first. */
  whenStored(then: (isStored: boolean) => void): void {
    if (this.#isClosed || (this.isStored && this.#waiters.length === 0)) return then(!this.#isClosed)
    this.#waiters.push({ position: this.#primary.granted, then })
    this.#stepSoon()
  }

  /** If that member is the standby: the update that it must store before it uses the grants so far. */
  lastUpdateFor(uid: Uid): Update | undefined {
    if (this.#isClosed || uid !== this.#primary.standby) return undefined
    this.#step()
    return this.#primary.lastUpdateFor(uid)
  }

  endTakeover(): void {
    this.#primary.endTakeover()
  }

  /** The table has everything that any holder may hold. */
  complete(): void {
    this.recovered &&= { ...this.recovered, entries: [] }
    this.#primary.complete()
    this.#stepSoon()
  }

  see(view: PrimaryView): void {
    this.#primary.see(view)
    this.#stepSoon()
  }

  close(): void {
    this.#isClosed = true
    this.#primary.close()
    this.#timer.arm(undefined)
    for (const { then } of this.#waiters.splice(0)) then(false)
  }

  /** The changes of one task travel in one update. */
  #stepSoon(): void {
    if (this.#isStepQueued) return
    this.#isStepQueued = true
    void Promise.resolve().then(() => {
      this.#isStepQueued = false
      this.#step()
    })
  }

  #step(): void {
    if (this.#isClosed) return
    const atMs = this.#primary.step(this.ports.runtime.clock.nowMs())
    if (atMs !== this.#timerAtMs) this.#timer.arm(atMs === Number.POSITIVE_INFINITY ? undefined : atMs)
    this.#timerAtMs = atMs
    const waiting = this.#waiters.findIndex(({ position }) => position > this.#primary.stored)
    for (const { then } of this.#waiters.splice(0, waiting < 0 ? this.#waiters.length : waiting)) then(true)
    for (const effect of this.#effects.splice(0)) this.#apply(effect)
  }

  #apply(effect: StandbyEffect): void {
    if (this.#isClosed) return
    if (effect.type === 'call') return this.#call(effect.to, effect.call)
    if (effect.type === 'name') return this.ports.proposeCopies(effect.copies.uids)
    this.recovered = { term: this.#previousTerm, entries: effect.entries }
    this.ports.onRecovered()
  }

  #call(to: Uid, call: Call): void {
    const { cluster, clock } = this.ports.runtime
    const answered = (answer: Answer | undefined) => {
      this.#primary.answered(to, call, answer, clock.nowMs())
      this.#step()
    }
    if (to === cluster.self.uid) return void Promise.resolve(this.ports.store.answer(call)).then(answered)
    // Another member can replace a slow standby, but not the copy that a new coordinator reads.
    const options = call.type === 'seal' ? NO_DEADLINE : { timeoutMs: STANDBY_LIMITS.answerMs }
    cluster.request({ uid: to }, STANDBY_TOPIC, encode(call), options).then(
      (bytes) => answered(decodeAnswer(bytes)),
      () => answered(undefined),
    )
  }
}
