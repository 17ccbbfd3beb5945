/**
 * Supervises one unit while it is assigned to this node: claims its snapshot, starts it, saves it
 * periodically and stops it. A unit that throws restarts from its last snapshot, with backoff.
 */

import { SkeinError } from '../../../base/errors.js'
import { needsAction } from '../../../base/options/default-logger.js'
import { refuseGenerator } from '../../../base/options/generator.js'
import { sharedController } from '../../../base/options/signals.js'
import type { Logger } from '../../../base/options/types.js'
import { inCleanContext } from '../../../base/platform/async-context.js'
import { type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { backoffMs } from '../../../base/time/delays.js'
import { withTimeout } from '../../../base/time/with-timeout.js'
import type { UnitStopReason } from '../../../cluster/events/events.js'
import { HandlerFailure } from '../../../cluster/events/handler-failure.js'
import { unitSource } from '../../../cluster/events/warnings.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Member } from '../../../membership/model/model.js'
import { isBytes, notBytes, type Payload } from '../../../messaging/bytes.js'
import { RequestDeclined, textOf } from '../../../messaging/failures.js'
import { type MessageHeaders, NO_HEADERS } from '../../../messaging/headers.js'
import { noteHandler } from '../../../messaging/turns/running-turn.js'
import { turnEnds } from '../../snapshots/changes/slices.js'
import type { SnapshotPosition } from '../../snapshots/model/backend.js'
import type { Snapshot } from '../../snapshots/snapshot-store.js'
import type { UnitClaim } from '../../snapshots/unit-claim.js'
import { restartFence } from '../allocation/fencing-token.js'
import { withHeaders } from '../delivery/current-message.js'
import { inPlaceOf } from '../delivery/in-place.js'
import { Mailbox, showCertificate } from '../delivery/mailbox.js'
import type { Stamp } from '../delivery/stamp.js'
import type { Attempt } from '../exactly-once/attempt.js'
import type { Exchange } from '../exactly-once/exchange.js'
import { MessageTable } from '../exactly-once/message-table.js'
import { UNIT_LIMITS } from '../limits.js'
import type { FaultTracker } from '../operator/fault-tracker.js'
import { nothingToSave, withReceipt } from '../save.js'
import { Drain } from '../sharding/handoff-drain.js'
import { released, type TurnResult } from '../state/held-response.js'
import { Turn, TurnHost } from '../turns/turn.js'
import type { RefuseLate, RunningUnit, SaveState, UnitAnswer, UnitContext, UnitProgram } from '../unit.js'
import { topicOf } from '../unit-names.js'
import { abandoned, isCode, responseWithheld, STARTING, saveFenced, turnTimedOut } from './errors.js'
import { LateSnapshotCheck } from './late-snapshots.js'
import { type SaveKind, StateWriter, type UnitState, type WriteObserver } from './state-writer.js'
import { WriteBatches } from './write-batches.js'

export interface UnitPorts {
  readonly runtime: ServiceRuntime
  readonly faults?: FaultTracker
  readonly batches?: WriteBatches
  readonly exchange?: Exchange | undefined
  readonly hasStalledSince?: (ms: number) => boolean
  /** Claims the unit's snapshots. Resolves with undefined if the unit is not persisted. */
  claim(fence: number): Promise<UnitClaim | undefined>
  /** Other members that have its last snapshot. */
  copies?(): readonly string[] | undefined
  /** Whether the member's disk has a snapshot of the unit, newer than `after` if that is given. */
  hasSnapshotAt?(member: Member, after?: SnapshotPosition): Promise<boolean>
  /** The fencing token of the first incarnation on this node. */
  readonly fence: number
  /** Announces this node as the owner. With `isStarting`, senders buffer messages until the next call. */
  started(fence: number, isStarting?: boolean): void
  /** The unit has stopped. `isUnsaved`: its final snapshot failed. */
  stopped(reason: UnitStopReason, isUnsaved: boolean): void
  ready(signal: AbortSignal): Promise<void>
}

/** The decay factor of the estimated snapshot duration. */
const DURATION_DECAY = 0.9

/** Why a unit that is assigned to this node does not run, and since when. */
export interface UnitWait {
  readonly reason: 'state' | 'start' | 'stop'
  readonly sinceMs: number
}

type TakeSnapshot = () => Promise<void>

/** One run of the unit, from a start to its stop or failure. Not the incarnation of the node. */
interface Incarnation {
  unit: RunningUnit
  /** True until `start` returns. Meanwhile `unit` is a placeholder. */
  isStarting: boolean
  readonly context: UnitContext
  readonly writer: StateWriter | undefined
  readonly turns: TurnHost
  /** The last snapshot that has gone to the writer. */
  newest?: { readonly sequence: number; readonly written: Promise<number | undefined> }
}

export class UnitSupervisor {
  readonly name: string
  /** Resolves when the unit has stopped or was abandoned. */
  readonly ended: Promise<void>
  readonly drain: Drain
  readonly #program: UnitProgram
  readonly #ports: UnitPorts
  #abortController = sharedController()
  #running: Incarnation | undefined
  /** That of the latest incarnation, which keeps sending until it has stopped. */
  #table: MessageTable | undefined
  /** Serializes messages and snapshots. */
  readonly #mailbox: Mailbox
  /** Why the unit has not started, or an empty string. */
  #whyNotStarted = ''
  /** The fencing token of the latest incarnation on this node. */
  #fence: number | undefined
  #failures = 0
  /** True if the latest start has claimed its snapshot. */
  #isClaimed = false
  #lateSnapshots: LateSnapshotCheck | undefined
  #endBackoff: (() => void) | undefined
  #startedMs = Number.NEGATIVE_INFINITY
  /** When the unit was assigned, or last ceased to run. */
  #idleSinceMs: number
  #timer: { cancel(): void } | undefined
  #stopReason: UnitStopReason | undefined
  /** Set even if the unit was already stopping for another reason. */
  #isFenced = false
  #hasEnded = false
  #markEnded = () => {}
  #isUnsaved = false
  /** The sequence number of snapshot requests. */
  #lastSnapshotNumber = 0

  constructor(name: string, program: UnitProgram, ports: UnitPorts) {
    this.name = name
    this.#program = program
    this.#ports = ports
    this.#idleSinceMs = ports.runtime.clock.nowMs()
    this.#mailbox = new Mailbox(undefined, ports.runtime.clock)
    this.drain = new Drain(ports.runtime.clock, ports.hasStalledSince)
    // A unit outlives the call that happened to start it, and must not inherit its async context.
    this.ended = new Promise((resolve) => {
      this.#markEnded = resolve
    })
    void inCleanContext(() => this.#supervise())
  }

  /** For operators. */
  get status(): { name: string; state: 'starting' | 'running' | 'stopping'; why: string; wait?: UnitWait } {
    const [{ name }, why, sinceMs] = [this, this.#whyNotStarted, this.#idleSinceMs]
    if (this.#stopReason !== undefined)
      return { name, state: 'stopping', why: this.#stopReason, wait: { reason: 'stop', sinceMs } }
    // A factory that is a loop never returns, although its unit works.
    if (this.isRunning) return { name, state: why === '' ? 'running' : 'starting', why }
    return { name, state: 'starting', why, wait: { reason: this.#isClaimed ? 'start' : 'state', sinceMs } }
  }

  /** An instance exists, and may have state that is not saved. */
  get hasStarted(): boolean {
    return this.#running !== undefined
  }

  get isRunning(): boolean {
    return (
      this.#running !== undefined &&
      this.#stopReason === undefined &&
      this.#lateSnapshots?.hasFoundNewer !== true
    )
  }

  get isFenced(): boolean {
    return this.#isFenced
  }

  get turns(): TurnHost | undefined {
    return this.#running?.turns
  }

  /** Returns the unit's response to borrowed bytes: synchronously, unless the message or its handler must wait. */
  handle(
    borrowed: Uint8Array,
    refuseLate: RefuseLate = () => {},
    headers = NO_HEADERS,
    mayUseInPlace = true,
    attempt?: Attempt,
  ): NowOrLater<Payload | undefined> {
    const incarnation = this.admit(borrowed)
    const { unit } = incarnation
    const turn = new Turn(incarnation.turns, headers, attempt)
    const deliver = () =>
      unit.isConcurrent === true
        ? (unit.handle!(borrowed, turn, refuseLate, mayUseInPlace) as NowOrLater<UnitAnswer>)
        : released(this.#inMailbox(incarnation, turn, borrowed, refuseLate, mayUseInPlace), this.name)
    this.drain.enter()
    return whenDone(deliver, this.#onAnswer, this.#onFailure)
  }

  /** A singleton or job has one mailbox. A shard has one for each entity instead. */
  #inMailbox(
    incarnation: Incarnation,
    turn: Turn,
    borrowed: Uint8Array,
    refuseLate: RefuseLate,
    mayUseInPlace: boolean,
  ): NowOrLater<TurnResult> {
    const { unit } = incarnation
    const inPlace = mayUseInPlace && this.#mailbox.isIdle ? inPlaceOf(unit.handle) : undefined
    const bytes = inPlace !== undefined ? borrowed : new Uint8Array(borrowed)
    const answer = () => {
      // The unit may have stopped or restarted while the message was queued.
      if (incarnation !== this.#running || !this.isRunning) throw new RequestDeclined(this.#whyNotStarted)
      if (unit.handle === undefined) throw new Error(`${this.name} has no message handler`)
      const handler = inPlace ?? unit.handle
      const result = withHeaders(incarnation.context, turn.headers, () =>
        this.#program.isPersisted
          ? handler.call(unit, bytes, turn)
          : turn.run(() => Reflect.apply(handler, unit, [bytes])),
      )
      return this.#ports.faults?.watch(this.name, undefined, bytes, result) ?? result
    }
    return turn.unlessCycle(this.#mailbox.message(bytes.length, refuseLate, answer, bytes))
  }

  /** Like `handle`, for an attempt that may have a receipt. */
  handleStamped(
    stamp: Stamp,
    borrowed: Uint8Array,
    refuseLate: RefuseLate,
    headers: MessageHeaders,
    mayUseInPlace: boolean,
  ): Promise<Payload | undefined> {
    const { table } = this.admit(borrowed).turns
    if (table?.keepsReceipts !== true) throw new RequestDeclined()
    return table.inbox.receive(stamp, borrowed, (attempt) => {
      if (table !== this.turns?.table) throw new RequestDeclined()
      return this.handle(attempt.bytes, refuseLate, headers, mayUseInPlace, attempt)
    })
  }

  /** Returns the running instance, or throws `RequestDeclined`. */
  admit(borrowed: Uint8Array) {
    const incarnation = this.#running
    if (this.#stopReason !== undefined) this.#program.refused?.(this.name, borrowed)
    if (incarnation === undefined || incarnation.isStarting || !this.isRunning)
      throw new RequestDeclined(this.#whyNotStarted)
    return incarnation
  }

  readonly #onAnswer = (answer: UnitAnswer): Payload | undefined => {
    // Not `RequestDeclined`: the message was handled, so the sender must not retry automatically.
    if (this.#isFenced) return this.#onFailure(responseWithheld(this.name))
    this.drain.leave()
    return answer ?? undefined
  }

  readonly #onFailure = (error: unknown): never => {
    this.drain.leave()
    if (error instanceof RequestDeclined || error instanceof HandlerFailure) throw error
    throw new HandlerFailure(topicOf({ unit: this.name }), error)
  }

  /**
   * Saves the state after the queued messages. Resolves with the version, or with undefined if the unit is
   * unchanged or not persisted. Rejects with `ERR_SKEIN_TIMEOUT` after `turnMs`, because a handler that
   * awaits this call would deadlock.
   */
  save(kind: SaveKind = 'explicit'): Promise<number | undefined> {
    return this.#saveAs(kind, (snapshot) => this.#withTurnTimeout(this.#mailbox.turn(snapshot)))
  }

  async #saveAs(
    kind: SaveKind,
    take: (snapshot: TakeSnapshot) => Promise<void>,
    incarnation = this.#running,
  ): Promise<number | undefined> {
    if (incarnation === undefined) return undefined
    const { unit, writer } = incarnation
    if (kind === 'automatic') incarnation.turns.table?.dropFloorsIfAlone()
    if (unit.save !== undefined) return unit.save(kind, take)
    const { snapshot } = unit
    if (writer === undefined || snapshot === undefined) return undefined
    let written: Promise<number | undefined> | undefined
    let isAwaited = true
    try {
      await take(async () => {
        const sequence = ++this.#lastSnapshotNumber
        const bytes = await snapshot()
        if (!isAwaited || this.#hasEnded) return
        if (!isBytes(bytes)) throw notBytes(bytes, `the snapshot of ${this.name}`)
        // Start the write before the next message can modify the bytes. A slow snapshot must not replace a
        // later one.
        if (incarnation.newest === undefined || sequence > incarnation.newest.sequence)
          incarnation.newest = { sequence, written: writer.saveBytes(bytes, kind) }
        const { newest } = incarnation
        // The later one may have been an automatic save that wrote nothing.
        const orAgain = (version: number | undefined) => version ?? writer.saveLastBytes(kind)
        written = newest.sequence === sequence ? newest.written : newest.written.then(orAgain)
      })
    } finally {
      isAwaited = false
    }
    return written
  }

  /** Stops the unit at once if a write shows that it is fenced. Reports other failures to operators. */
  readonly #writeObserver: WriteObserver = {
    watch: (write) => this.isRunning && this.#ports.faults?.watch(this.name, undefined, '(save)', write),
    saved: () => this.#ports.faults?.recovered('save', this.name),
    failed: (error) => {
      if (isCode(error, 'ERR_SKEIN_FENCED')) this.stop('fenced')
      else if (!this.#hasEnded) this.#ports.faults?.failed('save', this.name, undefined, error)
    },
  }

  /**
   * Stops the unit. For `closed` and `fenced` there is no final snapshot: another node may already own it.
   */
  stop(reason: UnitStopReason): void {
    const isOrderly = reason !== 'closed' && reason !== 'fenced'
    const interrupt = isOrderly && this.isRunning ? this.#running?.unit.interrupt : undefined
    if (interrupt !== undefined) this.drain.begin({ interrupt, stop: () => this.#stopNow(reason) })
    else this.#stopNow(reason)
  }

  #stopNow(reason: UnitStopReason): void {
    this.drain.end()
    if (reason === 'fenced') this.#isFenced = true
    if (this.#stopReason !== undefined) return
    this.#stopReason = reason
    this.#idleSinceMs = this.#ports.runtime.clock.nowMs()
    const abortReason = new SkeinError('ERR_SKEIN_ABORTED', `${this.name} must stop on this node: ${reason}`)
    this.#abortController.abort(abortReason)
    this.#endBackoff?.()
    const { turnMs } = UNIT_LIMITS
    const what = `still runs ${turnMs} ms after context.signal aborted, which blocks its handoff. Make it return, or set abandonAfterMs`
    const { abandonAfterMs } = this.#program
    const log = needsAction(this.#ports.runtime.logger, 'SKEIN_HANDOFF_BLOCKED', unitSource(this.name))
    const timer = this.#ports.runtime.clock.schedule(abandonAfterMs ?? turnMs, () => {
      if (abandonAfterMs !== undefined)
        return this.abandon(`stop within abandonAfterMs (${abandonAfterMs} ms)`)
      this.#warn(abortReason, what, log)
      // The unit may have moved, and a sender holds its later messages until this one is answered.
      if (this.#isFenced) this.#mailbox.abandon(responseWithheld(this.name))
    })
    void this.ended.then(() => timer.cancel())
  }

  /** Stops waiting for user code, and fences it. `what` says what it has failed to do. */
  abandon(what: string): void {
    if (this.#hasEnded) return
    this.#stopNow('fenced')
    this.#isUnsaved ||= this.hasStarted
    this.#timer?.cancel()
    const error = abandoned(this.name, what)
    this.#mailbox.abandon(error)
    this.#ports.runtime.publish({ type: 'unitFailed', unit: this.name, error })
    this.#finish(this.#stopReason ?? 'fenced')
  }

  copies(): readonly string[] | undefined {
    return this.#ports.copies?.()
  }

  /** Retries a failed claim now, because the set of available snapshot holders may have changed. */
  claimAgain(): void {
    if (this.#isClaimed) return
    this.#failures = 0
    this.#endBackoff?.()
  }

  /** Ends the running instance after its final snapshot, and claims the unit again. */
  restart(): void {
    this.#abortController.abort(new SkeinError('ERR_SKEIN_ABORTED', `${this.name} restarts for an import`))
    this.#endBackoff?.()
  }

  /** Checks whether a new member has a snapshot that the claim has missed. */
  meet(member: Member): void {
    this.#lateSnapshots?.came(member)
  }

  async #supervise(): Promise<void> {
    while (this.#stopReason === undefined) {
      if (this.#abortController.signal.aborted) this.#abortController = sharedController()
      try {
        await this.#start()
        await this.#runUntilStopped()
      } catch (error) {
        this.#failed(error)
      }
      await this.#endIncarnation()
      if (this.#stopReason === undefined && !this.#abortController.signal.aborted) await this.#backOff()
    }
    if (!this.#hasEnded) this.#finish(this.#stopReason)
  }

  #finish(reason: UnitStopReason): void {
    this.#hasEnded = true
    this.#table?.end()
    this.#ports.runtime.publish({ type: 'unitStopped', unit: this.name, reason })
    this.#ports.stopped(reason, this.#isUnsaved)
    this.#markEnded()
  }

  async #start(): Promise<void> {
    const next = this.#fence === undefined ? this.#ports.fence : restartFence(this.#fence)
    this.#isClaimed = false
    const claim = await this.#claim(next)
    this.#isClaimed = true
    if (this.#stopReason !== undefined) return
    const fence = claim?.fence ?? next
    this.#fence = fence
    const { signal } = this.#abortController
    const { loop } = this.#ports.runtime.clock
    const lateSnapshots = this.#lateSnapshots
    const ready = () => this.#ready(signal, lateSnapshots)
    // A unit may save during a graceful handoff, but not once it has failed, closed or been fenced.
    const isLost = () =>
      signal !== this.#abortController.signal ||
      this.#stopReason === 'closed' ||
      this.#stopReason === 'fenced' ||
      this.#hasEnded
    let incarnation: Incarnation | undefined
    // Bypasses the mailbox, because the current handler may await the save.
    const save = async () => {
      // `run` may call this before `start` has returned.
      if (incarnation === undefined) await turnEnds(loop)
      if (claim !== undefined && isLost()) throw saveFenced(this.name, signal.reason)
      // The next message could modify the snapshot before it is copied.
      this.#mailbox.deferNext()
      if (claim !== undefined && incarnation !== undefined)
        return this.#saveAs('explicit', (snapshot) => snapshot(), incarnation)
      throw nothingToSave(this.name, claim === undefined ? 'notPersisted' : 'starting')
    }
    const context: UnitContext = {
      name: this.name,
      fence,
      signal,
      headers: NO_HEADERS,
      ready,
      save: withReceipt(save, () => this.copies()),
      ...this.#mailbox.contextFields(),
    }
    showCertificate(context)
    const { batches = new WriteBatches(this.#ports.runtime.clock) } = this.#ports
    const writer = claim && new StateWriter(claim, batches, signal, this.#writeObserver)
    const saveState =
      writer &&
      ((state: UnitState, kind?: SaveKind) =>
        isLost() ? Promise.reject(saveFenced(this.name, signal.reason)) : writer.save(state, kind))
    const begun = this.#startProgram(context, claim?.takeSnapshot(), saveState)
    const unit = await (this.#program.mayRunInStart === true ? Promise.race([begun, turnEnds(loop)]) : begun)
    refuseGenerator(unit?.handle, 'handle')
    if (unit?.save !== undefined) writer?.forgetBytes()
    noteHandler(unit?.handle)
    const turns = this.#turnsOf(context, unit ?? {})
    incarnation = { unit: unit ?? {}, isStarting: unit === undefined, context, writer, turns }
    if (incarnation.isStarting) incarnation.unit = { work: this.#finishStart(incarnation, begun) }
    // Avoid an unhandled rejection before `#runUntilStopped` awaits it.
    incarnation.unit.work?.catch(() => {})
    this.#running = incarnation
    if (this.#hasEnded) return
    this.#whyNotStarted = incarnation.isStarting ? STARTING : ''
    this.#startedMs = this.#ports.runtime.clock.nowMs()
    this.#ports.started(fence, incarnation.isStarting)
    this.#ports.runtime.publish({ type: 'unitStarted', unit: this.name, fence })
  }

  #turnsOf(context: UnitContext, unit: RunningUnit): TurnHost {
    const { runtime, exchange } = this.#ports
    const { savesBeforeResponse = false, keyWindowMs } = this.#program
    const storage = this.#program.isPersisted && !this.#hasEnded ? unit.storage : undefined
    this.#table =
      exchange && storage && new MessageTable(exchange, context, storage, savesBeforeResponse, keyWindowMs)
    return new TurnHost(
      context,
      runtime,
      this.drain,
      (to, probe) => void exchange?.ask(to, { type: 'probe', probe }),
      this.#table,
    )
  }

  async #ready(signal: AbortSignal, lateSnapshots: LateSnapshotCheck | undefined): Promise<void> {
    await this.#ports.ready(signal)
    while (lateSnapshots?.isPending) {
      await lateSnapshots.answers()
      await this.#ports.ready(signal)
    }
  }

  /**
   * Completes a slow start. It looks the same as a factory that is a loop, so both count as started early.
   */
  async #finishStart(incarnation: Incarnation, begun: Promise<RunningUnit>): Promise<void> {
    incarnation.unit = await begun
    noteHandler(incarnation.unit.handle)
    incarnation.isStarting = false
    this.#whyNotStarted = ''
    if (this.#stopReason === undefined) this.#ports.started(incarnation.context.fence)
    await incarnation.unit.work
  }

  /** A failed claim is not announced: its token could fence an owner that has the state. */
  async #claim(fence: number): Promise<UnitClaim | undefined> {
    const control = this.#abortController
    const lateSnapshots = new LateSnapshotCheck(this.name, {
      hasSnapshotAt: async (member, after) => (await this.#ports.hasSnapshotAt?.(member, after)) ?? false,
      abort: (error) => control.abort(error),
    })
    this.#lateSnapshots = lateSnapshots
    try {
      return lateSnapshots.guard(await this.#ports.claim(fence))
    } catch (error) {
      this.#whyNotStarted = `its state could not be claimed: ${textOf(error)}`
      throw error
    }
  }

  /** Runs the user's start code. Ownership is announced even on failure, so that senders learn the cause. */
  async #startProgram(
    context: UnitContext,
    snapshot: Snapshot | undefined,
    saveState: SaveState | undefined,
  ): Promise<RunningUnit> {
    try {
      const stored = snapshot && new Uint8Array(snapshot.bytes)
      const started = this.#program.start(context, stored, saveState, this.#mailbox)
      const { abandonAfterMs, mayRunInStart } = this.#program
      if (abandonAfterMs === undefined || mayRunInStart === true) return await started
      const late = () => abandoned(this.name, `start within abandonAfterMs (${abandonAfterMs} ms)`)
      return await withTimeout(Promise.resolve(started), this.#ports.runtime.clock, abandonAfterMs, late)
    } catch (error) {
      const what = snapshot === undefined ? 'started' : `restored from its snapshot ${snapshot.version}`
      this.#whyNotStarted = `it could not be ${what}: ${textOf(error)}`
      if (this.#stopReason === undefined) this.#ports.started(context.fence)
      throw error
    }
  }

  /**
   * Waits until the unit must stop, and takes the final snapshot unless it is closed or fenced. Rejects if
   * the unit fails.
   */
  async #runUntilStopped(): Promise<void> {
    const incarnation = this.#running
    if (incarnation === undefined) return
    const { signal } = this.#abortController
    const stopped = new Promise<void>((resolve) => {
      if (signal.aborted) resolve()
      else signal.addEventListener('abort', () => resolve(), { once: true })
    })
    const snapshotFailed = new Promise<void>((_resolve, reject) =>
      this.#scheduleSnapshot(
        reject,
        this.#ports.runtime.clock.nowMs() + this.#program.intervalMs,
        0,
        incarnation.unit.snapshotPhase,
      ),
    )
    const { work } = incarnation.unit
    // The unit keeps handling messages after its background work has returned.
    const failed = work === undefined ? stopped : work.then(() => stopped)
    await Promise.race([stopped, snapshotFailed, failed])
    await work?.catch((error) => {
      if (!signal.aborted) throw error
    })
    this.#lateSnapshots?.throwIfFound()
    if (this.#stopReason === 'closed' || this.#stopReason === 'fenced') return
    this.#isUnsaved = true
    const { table } = incarnation.turns
    if (table?.isShard === false && table.storage.entries.ownCount > 0)
      await this.#mailbox.turn(() => table.settle())
    await this.#saveAs('automatic', (snapshot) => this.#mailbox.turn(snapshot))
    this.#isUnsaved = false
  }

  /** Schedules the next periodic snapshot, which goes ahead of queued messages. */
  #scheduleSnapshot(reject: (error: unknown) => void, dueMs: number, tookMs: number, phase = 1): void {
    const { clock } = this.#ports.runtime
    const { intervalMs } = this.#program
    this.#timer = clock.schedule(Math.max(0, dueMs - clock.nowMs()), async () => {
      const startedMs = clock.nowMs()
      try {
        await this.#saveAs('automatic', (snapshot) => {
          const turn = this.#mailbox.turn(snapshot, true)
          // If each message is saved, a slow one leaves nothing unsaved.
          return this.#program.savesBeforeResponse === true ? turn : this.#withTurnTimeout(turn)
        })
      } catch (error) {
        if (isCode(error, 'ERR_SKEIN_STORAGE') || isCode(error, 'ERR_SKEIN_TIMEOUT'))
          this.#warn(error, 'the snapshot failed; the previous one remains')
        else {
          if (this.isRunning) this.#ports.faults?.failed('save', this.name, undefined, error)
          return reject(error)
        }
      }
      const takesMs = Math.max(DURATION_DECAY * tookMs, clock.nowMs() - dueMs)
      // Start early enough to finish within the interval, even if the write takes twice as long as before.
      const gapMs = Math.max(intervalMs / 2, intervalMs - 2 * takesMs)
      if (this.isRunning) this.#scheduleSnapshot(reject, startedMs + Math.ceil(phase * gapMs), takesMs)
    })
  }

  async #endIncarnation(): Promise<void> {
    const incarnation = this.#running
    this.#running = undefined
    this.#timer?.cancel()
    if (incarnation === undefined) return
    if (this.#stopReason === undefined) this.#idleSinceMs = this.#ports.runtime.clock.nowMs()
    // Wait for all activity, so that none overlaps the next incarnation. Queued messages are declined, and go
    // to the next owner.
    await Promise.allSettled([
      this.#mailbox.turn(() => {}),
      incarnation.unit.work,
      incarnation.writer?.settled,
    ])
    try {
      await incarnation.unit.stop?.()
    } catch (error) {
      this.#stopFailed(error)
    }
    this.#table?.end()
    this.#table = undefined
  }

  #failed(error: unknown): void {
    if (isCode(error, 'ERR_SKEIN_FENCED')) this.stop('fenced')
    else if (this.#stopReason !== undefined) this.#stopFailed(error)
    else {
      // Reset the backoff after a long healthy run.
      const { retryMaxMs } = UNIT_LIMITS
      if (this.#running !== undefined && this.#ports.runtime.clock.nowMs() > this.#startedMs + retryMaxMs)
        this.#failures = 0
      this.#failures += 1
      if (this.#isClaimed) this.#ports.faults?.failed('run', this.name, undefined, error)
      this.#abortController.abort(error)
      this.#abortController = sharedController()
      this.#ports.runtime.publish({ type: 'unitFailed', unit: this.name, error })
    }
  }

  #backOff(): Promise<void> {
    const { retryMs, retryMaxMs } = UNIT_LIMITS
    const delayMs = backoffMs(retryMs, retryMaxMs, this.#failures - 1)
    return new Promise((resolve) => {
      const timer = this.#ports.runtime.clock.schedule(delayMs, resolve)
      this.#endBackoff = () => {
        timer.cancel()
        resolve()
      }
    })
  }

  #withTurnTimeout<T>(turn: Promise<T>): Promise<T> {
    const { turnMs } = UNIT_LIMITS
    return withTimeout(turn, this.#ports.runtime.clock, turnMs, () => turnTimedOut(this.name, turnMs))
  }

  #stopFailed(error: unknown): void {
    this.#warn(error, 'failed while stopping')
    // Code that obeys its signal ends with an abort. Errors of skein have their own reports.
    if (!(error instanceof SkeinError) && (error as Error | undefined)?.name !== 'AbortError')
      this.#ports.runtime.taskFailed?.(`the stop of ${unitSource(this.name)}`, error)
  }

  #warn(error: unknown, what: string, log: Pick<Logger, 'warn'> = this.#ports.runtime.logger): void {
    log.warn({ unit: this.name, err: error }, `${this.name}: ${what}`)
  }
}
