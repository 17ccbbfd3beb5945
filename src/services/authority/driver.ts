/**
 * Connects the authority machine to the node: members, messages, a timer, the disk and the arbiter.
 * `Authority` creates it when the protocol starts. It queues inputs, runs a step, and carries out the
 * effects.
 */
import { sameAddress, type Uid } from '../../base/address.js'
import { isSkeinError } from '../../base/errors.js'
import { OneTimer } from '../../base/time/clock.js'
import { queueMicrotask } from '../../base/time/unfaked.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { memoized } from '../../membership/model/memoized.js'
import { sizesOf } from '../../membership/model/size-thresholds.js'
import type { ArbiterClient } from './arbiter-client.js'
import { compress, decodeStatus, encode } from './codec.js'
import { missingVoters } from './protocol/histories.js'
import type { AuthorityMachine } from './protocol/machine.js'
import type { ArbiterResult, AuthorityEffect, AuthorityInput, VoterState } from './protocol/machine-io.js'
import type { Grant, Message } from './protocol/messages.js'
import { type AuthorityRecord, holdersOf, type Voter } from './protocol/record.js'
import { arbiterTimeoutMs, ECHO_MS } from './protocol/timing.js'
import type { QuorumIndex } from './quorum-index.js'

/** Each can change the coordinator or the voters. */
const VIEW_EVENTS = [
  'memberJoined',
  'memberUp',
  'memberLeft',
  'memberExited',
  'memberDowned',
  'memberRemoved',
  'unreachable',
  'reachable',
  'stalled',
  'recovered',
] as const

/** Speed: a step visits all members, so answers are collected for one millisecond per so many members. */
const MEMBERS_PER_BATCH_MS = 20

/** A call of this size carries many voters. It is not repeated while one is in flight to the same member. */
const LARGE_CALL_BYTES = 8192

/** Most members get the same call. */
const encodedOnce = memoized(encode)
const compressedOnce = memoized(compress)

export interface DriverParts {
  readonly runtime: ServiceRuntime
  readonly topic: string
  readonly index: QuorumIndex
  readonly arbiter: ArbiterClient | undefined
  store(state: VoterState): Promise<void>
  notify(effect: Extract<AuthorityEffect, { type: 'committed' | 'leaseLost' }>): void
  /** Called after each step. */
  stepped(): void
}

export class AuthorityDriver {
  readonly #timer: OneTimer
  /** F5: undefined unless this process has started with a record, and with new seeds. */
  readonly #absentVoters: AbsentVoters | undefined
  readonly #replies = new Map<number, (bytes: Uint8Array | undefined) => void>()
  /** The calls in flight that must not overlap (see `#send`), and whether another one was withheld meanwhile. */
  readonly #exclusiveCalls = new Map<Uid, { readonly blocksUntilMs: number; hasWithheld: boolean }>()
  #lastTicket = 0
  #inputs: AuthorityInput[] = []
  #isStepQueued = false
  #isViewStale = true
  /** The incarnation has ended. Results from the disk and the arbiter wait for the next one. */
  #isSuspended = false
  #isVoting = false
  #writing: Promise<void> | undefined

  constructor(
    readonly machine: AuthorityMachine,
    private readonly parts: DriverParts,
  ) {
    const { cluster, clock, formation } = parts.runtime
    if (machine.record !== undefined && formation.hasNewSeeds)
      this.#absentVoters = new AbsentVoters(machine.record)
    this.#timer = new OneTimer(clock, () => this.#step())
    for (const type of VIEW_EVENTS) cluster.on(type, () => this.#viewChanged())
    this.submit()
  }

  /** The step runs after the current task, when the membership has published a consistent state. */
  submit(...inputs: readonly AuthorityInput[]): void {
    this.#inputs.push(...inputs)
    if (this.#isStepQueued) return
    this.#isStepQueued = true
    queueMicrotask(() => {
      this.#isStepQueued = false
      this.#step()
    })
  }

  /** Resolves with the encoded answer. */
  receive(from: Uid, message: Message): Promise<Uint8Array | undefined> | undefined {
    if (this.#isSuspended) return undefined
    const ticket = ++this.#lastTicket
    const input = { type: 'message', from, message, ticket } as const
    if (message.type === 'wake') this.#submitBatched(input)
    else this.submit(input)
    return new Promise((resolve) => void this.#replies.set(ticket, resolve))
  }

  suspend(): void {
    this.#isSuspended = true
    this.#timer.arm(undefined)
    for (const resolve of this.#replies.values()) resolve(undefined)
    this.#replies.clear()
  }

  /** The node continues as a new incarnation. */
  resume(): void {
    this.#isSuspended = this.#isVoting = false
    this.#isViewStale = true
    this.#inputs = this.#inputs.filter(
      ({ type }) => type === 'stored' || type === 'arbiter' || type === 'declining',
    )
    this.#step()
  }

  async close(): Promise<void> {
    this.suspend()
    this.parts.arbiter?.close()
    await this.#writing
  }

  #viewChanged(): void {
    this.#isViewStale = true
    this.submit()
  }

  #step(): void {
    if (this.#isSuspended) return
    const { cluster, clock, formation } = this.parts.runtime
    const inputs = this.#inputs.splice(0)
    if (this.#isViewStale) inputs.unshift({ type: 'view', view: cluster.state })
    this.#isViewStale = false
    const effects = this.machine.handle(inputs, clock.nowMs())
    this.#timer.arm(this.machine.nextDeadline())
    for (const effect of effects) this.#apply(effect)
    formation.probe(this.machine.probed)
    if (this.#absentVoters !== undefined)
      formation.setAbsentVoters(this.#absentVoters.in(this.machine.record), this.#absentVoters.moved)
    if (this.machine.hasDurableRecord) formation.announceRecord()
    this.parts.stepped()
    // `#isVoting` is the opposite of `mayExit`, so different values mean that nothing has changed.
    if (this.#isVoting !== this.machine.mayExit) return
    this.#isVoting = !this.machine.mayExit
    formation.setVoting(this.#isVoting)
  }

  #apply(effect: AuthorityEffect): void {
    const { index, arbiter } = this.parts
    const timeoutMs = arbiterTimeoutMs(this.machine.leaseMs)
    const submitResult = (result: ArbiterResult) => this.submit({ type: 'arbiter', result })
    switch (effect.type) {
      case 'send':
        if (effect.message.type === 'grant') return this.#sendGrant(effect.to, effect.message)
        return this.#send(effect.to, effect.message)
      case 'reply':
        this.#replies.get(effect.ticket)?.(effect.status && encode(effect.status))
        return void this.#replies.delete(effect.ticket)
      case 'ping':
        return this.parts.runtime
          .witnessLinks()
          ?.ping(effect.witnesses, effect.fromMs, { intervalMs: effect.intervalMs, echoMs: ECHO_MS })
      case 'store':
        // The storage reports its own faults.
        this.#writing = this.parts.store(effect.state).then(
          () => this.submit({ type: 'stored', isWritten: true }),
          () => this.submit({ type: 'stored', isWritten: false }),
        )
        return
      case 'copyIndex':
        return void index
          .copy(effect.record)
          .then((isCopied) => this.submit({ type: 'indexCopied', record: effect.record, isCopied }))
      case 'readArbiter':
        return void arbiter?.read(timeoutMs).then(submitResult)
      case 'writeArbiter':
        return void arbiter?.write(effect.revision, effect.value, timeoutMs).then(submitResult)
      default:
        return this.parts.notify(effect)
    }
  }

  /** A grant needs no response. If it is lost, the next renewal replaces it. */
  #sendGrant(to: Uid, grant: Grant): void {
    const { runtime, topic } = this.parts
    try {
      runtime.cluster.send({ uid: to }, topic, JSON.stringify(grant))
    } catch (err) {
      runtime.logger.debug({ err, to }, 'a lease grant was not sent')
    }
  }

  /**
   * Only a missing handler is reported. The machine repeats calls that are not answered, but a late answer counts for
   * as long as a lease can last.
   */
  #send(to: Uid, message: Message): void {
    const { runtime, topic } = this.parts
    const encoded = encodedOnce(message)
    const isLarge = encoded.length >= LARGE_CALL_BYTES
    // With many members, repeated `prepare` calls would pile up during formation.
    const mustNotOverlap =
      isLarge ||
      (message.type === 'prepare' && runtime.cluster.state.members.length > sizesOf(runtime).densePeersMax)
    const [earlier, nowMs] = [this.#exclusiveCalls.get(to), runtime.clock.nowMs()]
    if (mustNotOverlap && earlier !== undefined && nowMs < earlier.blocksUntilMs) {
      earlier.hasWithheld = true
      return
    }
    // Liveness: if such a call is lost, it must be repeated well within one lease.
    const call = { blocksUntilMs: nowMs + this.machine.leaseMs / 2, hasWithheld: false }
    if (mustNotOverlap) this.#exclusiveCalls.set(to, call)
    const unblock = () => this.#exclusiveCalls.get(to) === call && this.#exclusiveCalls.delete(to)
    // As plain JSON, a record of 400 voters would open a large lane to every member.
    const payload = isLarge ? compressedOnce(encoded) : encoded
    runtime.cluster.request({ uid: to }, topic, payload, { timeoutMs: this.machine.limitMs }).then(
      (bytes) => {
        unblock()
        const status = decodeStatus(bytes)
        if (status !== undefined) this.#submitBatched({ type: 'status', from: to, status })
        // The machine awaits an answer to the withheld call, so make it call again.
        if (call.hasWithheld) void this.receive(to, { type: 'wake' })
      },
      (error) => {
        unblock()
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_NO_HANDLER')
          this.submit({ type: 'unsupported', from: to })
      },
    )
  }

  #submitBatched(input: AuthorityInput): void {
    if (this.#isSuspended) return
    const { cluster, clock } = this.parts.runtime
    const delayMs = Math.floor(cluster.state.members.length / MEMBERS_PER_BATCH_MS)
    if (delayMs === 0) this.submit(input)
    else if (this.#inputs.push(input) === 1)
      this.#timer.arm(Math.min(clock.nowMs() + delayMs, this.machine.nextDeadline()))
  }
}

/**
 * Tracks the voters of a stored record that the cluster has continued without. If all seeds have changed, those
 * voters may know no address of this cluster. A candidate dials them only until it has a quorum, so the search
 * for other clusters takes over (F5 in docs/internals/rules.md).
 */
export class AbsentVoters {
  /** The stored voters and holders that no record has listed as a new incarnation. */
  #awaited: readonly Voter[]
  #absent: readonly Voter[] = []
  #record: AuthorityRecord
  /** The stored entries of the voters whose disks have returned at another address. */
  moved: readonly Voter[] = []

  constructor(stored: AuthorityRecord) {
    this.#awaited = missingVoters({ ...stored, voters: [...holdersOf(stored), ...stored.voters] }, new Set())
    this.#record = stored
  }

  /** The voters that the node's current record lacks. Returns the same array until the record changes. */
  in(record: AuthorityRecord | undefined): readonly Voter[] {
    if (record === undefined || record === this.#record) return this.#absent
    this.#record = record
    const holders = holdersOf(record)
    // A voter may return with its disk under another nodeId, or under its nodeId with another disk.
    const byId = new Map(holders.map(({ id, uid }) => [id, uid]))
    const byNodeId = new Map(holders.map(({ nodeId, uid }) => [nodeId, uid]))
    const uidOf = ({ id, nodeId }: Voter) => byId.get(id) ?? byNodeId.get(nodeId)
    const addresses = new Map(holders.map(({ id, address }) => [id, address]))
    const hasMoved = ({ id, address }: Voter) => !sameAddress(addresses.get(id) ?? address, address)
    this.moved = [...this.moved, ...this.#awaited.filter(hasMoved)]
    this.#awaited = this.#awaited.filter((voter) => (uidOf(voter) ?? voter.uid) === voter.uid)
    this.#absent = this.#awaited.filter((voter) => uidOf(voter) === undefined)
    return this.#absent
  }
}
