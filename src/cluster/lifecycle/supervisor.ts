/**
 * Runs the incarnations of one node, one at a time. When one ends, it starts the next or closes the node, as
 * `node-lifecycle.ts` decides.
 */
import type { Address, Uid, UniqueAddress } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { needsAction } from '../../base/options/default-logger.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import { Deferred } from '../../base/time/deferred.js'
import { memoized } from '../../membership/model/memoized.js'
import type { ClusterEvent, ClusterState, DiscoveredNode, Member } from '../../membership/model/model.js'
import type { MessagingEndpoint } from '../../messaging/endpoint.js'
import type { TlsOptions, Transport } from '../../transport/transport.js'
import type { DeathWatches } from '../death-watches.js'
import { CounterSums } from '../diagnostics/counter-sums.js'
import type { Closed, ShellEvent } from '../events/events.js'
import {
  changesLastMembers,
  type LastMembersStore,
  type StoredMember,
  underNodeId,
} from '../founding/last-members.js'
import type { Membership } from '../membership.js'
import { type CallerParts, ServiceRouters } from '../messaging/service-routers.js'
import type { ResolvedOptions } from '../options/member-options.js'
import {
  type Ending,
  type Holder,
  Incarnation,
  type IncarnationParts,
  type NodeIdentity,
  type Seeker,
} from './incarnation.js'
import { attemptText, joinAborted } from './join-failure.js'
import { NodeLifecycle } from './node-lifecycle.js'
import type { Rejoin } from './rejoin-policy.js'

/** The dependencies of a node. Tests supply their own clock, machine or codec. */
export interface NodeParts extends IncarnationParts, CallerParts {
  /** The wall clock. Default: the system's. */
  readonly dateMs?: (() => number) | undefined
  readonly alarmDateMs?: (() => number) | undefined
  readonly findSeeds?: FindSeeds | undefined
  /** Called once, between binding and joining. */
  readonly setup?: ((node: Membership) => unknown) | undefined
  /** Creates the uid and transport of the next incarnation. Without it the node never rejoins. */
  readonly again?: ((place: NextPlace) => { readonly uid: Uid; readonly transport: Transport }) | undefined
  readonly lastMembers?: LastMembersStore | undefined
  /** F5 (docs/internals/rules.md): whether the stored members are those of another node. */
  readonly isCopy?: ((stored: readonly StoredMember[]) => boolean) | undefined
}

/** The address, certificates and uid constraints of the next incarnation. */
export interface NextPlace extends Pick<Rejoin, 'above'> {
  /** The previous address. Undefined if it was never bound. */
  readonly address: Address | undefined
  readonly tls: TlsOptions | undefined
}

/**
 * Finds the seeds of each incarnation once it listens. Undefined means the configured seeds; a rejection
 * fails the join. `lookFor` reports members of another cluster of this name that are discovered later.
 */
export type FindSeeds = (
  node: Membership,
  self: UniqueAddress,
  publish: (event: ShellEvent) => void,
  lookFor: (others: readonly Address[], incarnations?: readonly DiscoveredNode[]) => void,
  seeker: Seeker,
) => Promise<readonly Address[] | undefined>

/** The parts of a node that outlive its incarnations. */
export interface SupervisedNode extends Omit<Holder, 'state' | 'isNew' | 'entered' | 'ended'> {
  readonly watches: DeathWatches
  /** Calls `proceed` when a new member knows the state of its cluster, unless `stopWork` comes first. */
  catchUp(proceed: () => void): void
  /** The nodeIds under which this node's disk was used before. */
  formerNodeIds(): readonly string[]
  /** Stops all work that requires membership. */
  stopWork(): void
  /** The outcome as users see it, which includes state that a shutdown has left at risk. */
  outcomeOf(closed: Closed): Closed
  /** Switches to the next incarnation. */
  moveTo(next: Incarnation): void
}

export class Supervisor {
  readonly services: ServiceRouters
  readonly #options: ResolvedOptions
  readonly #nodeId: string
  readonly #copyOf = stateCopier()
  readonly #parts: NodeParts
  readonly #node: SupervisedNode
  readonly #holder: Holder
  readonly #lifecycle: NodeLifecycle
  readonly #closedCounters = new CounterSums()
  /** Ended incarnations whose counters are not yet in `#closedCounters`. */
  readonly #closing = new Set<Incarnation>()
  /** Settles once: up, refused, timed out, aborted or closed. */
  readonly #admission = new Deferred<void>()
  readonly #closed = new Deferred<Closed>()
  #current: Incarnation
  #isFirst = true
  /** Resolves when all earlier incarnations have closed and the address is free. */
  #earlierClosed: Promise<unknown> = Promise.resolve()
  #startTimer: { cancel(): void } | undefined
  /** Set while a leave is delayed. */
  #leaveTimer: { cancel(): void } | undefined
  /** The user has closed the node or told it to leave. */
  #isStopRequested = false
  #ending: Closed | undefined
  #address: Address | undefined
  #tls: TlsOptions | undefined

  constructor(options: ResolvedOptions, identity: NodeIdentity, parts: NodeParts, node: SupervisedNode) {
    this.#options = options
    this.#nodeId = identity.nodeId
    this.#parts = parts
    this.#node = node
    this.#tls = options.tls
    this.services = new ServiceRouters(options, parts, node)
    this.#lifecycle = new NodeLifecycle(options, {
      clock: parts.clock,
      random: parts.random,
      store: parts.lastMembers,
      state: () => this.#current.state,
    })
    this.#holder = this.#makeHolder()
    this.#current = new Incarnation(options, identity, parts, this.#holder)
    // A rejection before `join` awaits it must not count as unhandled.
    this.#admission.promise.catch(() => {})
  }

  /** Switches to the next incarnation as soon as one ends. */
  get current(): Incarnation {
    return this.#current
  }

  /** The endpoints of the current incarnation, and the one to services. */
  get endpoints(): readonly MessagingEndpoint[] {
    return this.#current.endpoints.both.concat(this.services.endpoint ?? [])
  }

  /** The state for the application, with this node's own copies of the member lists. */
  get state(): ClusterState {
    return this.#copyOf(this.sharedState)
  }

  /** Other nodes of this process may have the same lists. */
  get sharedState(): ClusterState {
    return this.#current.machine.state()
  }

  /** Undefined until the final incarnation has ended. */
  get ending(): Closed | undefined {
    return this.#ending
  }

  /** True from up or weakly up until the incarnation ends. */
  get isMember(): boolean {
    return this.#lifecycle.isMember
  }

  get closed(): Promise<Closed> {
    return this.#closed.promise
  }

  /** Resolves once this node is up or weakly up, and has caught up. If the join fails, rejects and closes the node. */
  async join(fallbackReason?: string): Promise<void> {
    const { signal, logger } = this.#options
    const onAbort = () => this.#current.fail(joinAborted(this.#nodeId, signal?.reason))
    whenAborted(signal, onAbort)
    try {
      if (fallbackReason !== undefined)
        logger.warn({ ...this.#current.identity }, `native transport: ${fallbackReason}`)
      if (signal?.aborted === true) onAbort()
      if (this.#parts.lastMembers !== undefined) await this.#restore(this.#parts.lastMembers)
      if (!this.#current.hasEnded) void this.#current.start()
      await this.#admission.promise
    } finally {
      forgetAbort(signal, onAbort)
    }
  }

  /** Closes the node without leaving. */
  end(detail = ''): void {
    this.#isStopRequested = true
    this.#current.end({ reason: 'closed', detail }, 0)
    this.#current.skipLinger()
  }

  /** Leaves gracefully, after `delayMs`. A node that is rejoining ends at once. */
  leave(delayMs = 0): void {
    if (delayMs > 0 && this.isMember) {
      this.#leaveTimer ??= this.#parts.clock.schedule(delayMs, () => this.leave())
      return
    }
    this.#leaveTimer?.cancel()
    this.#leaveTimer = undefined
    this.#isStopRequested = true
    if (this.#lifecycle.hasJoined && !this.isMember)
      this.#current.retreat({ reason: 'left', detail: 'while rejoining' })
    else this.#current.submit({ type: 'leave', uid: this.#current.identity.uid })
  }

  /** Ends a node that is not up, without waiting for the members. */
  retreat(): void {
    this.#isStopRequested = true
    if (!this.#current.hasEnded) this.#current.retreat({ reason: 'left', detail: 'before it was up' })
  }

  /** Whether a connection to this member or instance can be expected to open. */
  isReachable(uid: Uid): boolean {
    if (this.services.isLinked(uid)) return true
    return this.sharedState.members.some((one) => one.uid === uid && one.reachability !== 'unreachable')
  }

  /** Later incarnations start with these certificates. */
  noteTls(tls: TlsOptions): void {
    this.#tls = tls
    this.services.setTls(tls)
  }

  /** Summed over all incarnations. */
  counters(): Readonly<Record<string, number>> {
    const closing = new CounterSums()
    for (const last of this.#closing) closing.add(last.counters())
    closing.add(this.services.endpoint?.allCounters() ?? {})
    return this.#closedCounters.with(closing.with(this.#current.counters()))
  }

  refuseIfEnded(): void {
    if (this.#ending !== undefined) throw this.#closedError()
  }

  async #restore(store: LastMembersStore): Promise<void> {
    try {
      const stored = await store.read()
      if (this.#parts.isCopy?.(stored) !== true)
        return this.#lifecycle.memory.restore(underNodeId(stored, this.#nodeId, this.#node.formerNodeIds()))
      needsAction(this.#options.logger, 'SKEIN_COPIED_DISK').warn(
        { nodeId: this.#nodeId },
        'the stored members belong to another node, and this node is its own only seed, so it starts a separate cluster. To join them, list one of them as a seed',
      )
    } catch (err) {
      this.#options.logger.warn(
        { err },
        'the members of the last cluster cannot be read; only the seeds are asked',
      )
    }
  }

  #makeHolder(): Holder {
    const node = this.#node
    const state = () => this.state
    const isNew = () => !this.#lifecycle.hasJoined
    return {
      hub: node.hub,
      topics: node.topics,
      beats: node.beats,
      certificateNote: node.certificateNote,
      get state() {
        return state()
      },
      get isNew() {
        return isNew()
      },
      takeSetup: () => node.takeSetup(),
      factsOf: (self) => ({ ...node.factsOf(self), ...this.#lifecycle.inherited }),
      findSeeds: (self, seeker) => node.findSeeds(self, seeker),
      noted: (event) => this.#note(event),
      finishWork: () => node.finishWork(),
      entered: () => this.#entered(),
      ended: (ending) => this.#ended(ending),
    }
  }

  #note(event: ClusterEvent): void {
    this.#node.noted(event)
    if (changesLastMembers(event)) this.#lifecycle.membersChanged(event)
  }

  #entered(): void {
    this.#lifecycle.entered()
    this.#node.catchUp(() => this.#completeJoin())
  }

  #completeJoin(): void {
    this.#admission.resolve()
    if (this.#isFirst) return
    this.#node.hub.publish({ type: 'rejoined', self: this.state.self })
    const { members } = this.state
    for (const node of this.#node.watches.restoreAfterRejoin(members))
      this.#node.hub.publish({ type: 'terminated', node, cause: 'downed' })
  }

  #ended(ending: Ending): void {
    this.#node.stopWork()
    this.#address = this.#current.address ?? this.#address
    const rejoin = this.#lifecycle.ended(ending, !this.#isStopRequested && this.#parts.again !== undefined)
    if (rejoin === undefined) this.#finish(ending)
    else this.#rejoin(ending, rejoin)
    // A node that was told to leave must not join another cluster first.
    if (rejoin !== undefined && this.#leaveTimer !== undefined) this.leave()
  }

  /** The next incarnation becomes current at once, and starts when the previous one has freed the address. */
  #rejoin(ending: Ending, { delayMs, firstSeeds: _, ...uidConstraints }: Rejoin): void {
    const last = this.#current
    const place = { ...uidConstraints, address: this.#address, tls: this.#tls }
    const { uid, transport } = this.#parts.again!(place)
    const identity = { nodeId: this.#nodeId, uid }
    const next = new Incarnation(
      this.#options,
      identity,
      { ...this.#parts, transport },
      this.#holder,
      this.#address,
    )
    this.#closing.add(last)
    this.#current = next
    this.#isFirst = false
    this.#node.moveTo(next)
    const { reason, detail: givenDetail, error } = ending
    const detail = givenDetail === '' && error !== undefined ? attemptText(error) : givenDetail
    this.#node.hub.publish({ type: 'rejoining', reason, detail, uid, delayMs })
    this.#node.hub.switchIncarnation(uid, this.state)
    const ended = last.closed.then(() => {
      this.#closing.delete(last)
      this.#closedCounters.add(last.counters())
    })
    // Discard the results, which would otherwise nest one level deeper with each rejoin.
    this.#earlierClosed = Promise.all([this.#earlierClosed, ended]).then(() => {})
    void this.#earlierClosed.then(() => {
      if (next.hasEnded) return
      this.#startTimer = this.#parts.clock.schedule(delayMs, () => void next.start())
    })
  }

  #finish({ reason, detail: givenDetail, error }: Ending): void {
    const detail =
      reason === 'downed' ? `${givenDetail}; restart it to join as a new incarnation` : givenDetail
    this.#ending = this.#node.outcomeOf({ reason, detail })
    this.#startTimer?.cancel()
    this.#leaveTimer?.cancel()
    // Has no effect if the join has completed.
    this.#admission.reject(error ?? this.#closedError())
    void this.#close(this.#ending)
  }

  async #close(closed: Closed): Promise<void> {
    const { lastMembers } = this.#parts
    await Promise.all([
      this.#earlierClosed,
      this.#current.closed,
      this.services.close(),
      lastMembers?.settled?.(),
    ])
    this.#node.hub.publish({ type: 'closed', ...closed })
    this.#node.hub.end()
    this.#node.watches.close()
    this.#closed.resolve(closed)
  }

  #closedError(): SkeinError {
    const { reason, detail } = this.#ending ?? { reason: 'closed', detail: '' }
    const why = detail === '' ? reason : `${reason}, ${detail}`
    return new SkeinError('ERR_SKEIN_CLOSED', `node ${this.#nodeId} is closed (${why}); nothing changed`)
  }
}

// The nodes of one process share their member lists. A program may sort a list in place, so it gets copies, and
// only skein's own code reads the shared ones.

/** Returns the copier of one node. A copy keeps its identity for as long as its original does. */
function stateCopier(): (shared: ClusterState) => ClusterState {
  const copyOf = memoized((members: readonly Member[]) => members.slice())
  return memoized((shared) => ({
    ...shared,
    members: copyOf(shared.members),
    unreachable: copyOf(shared.unreachable),
    stalled: copyOf(shared.stalled),
  }))
}
