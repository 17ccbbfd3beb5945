/**
 * The endpoint handlers. They run the operator's commands (`control-socket/commands.ts`), map errors to HTTP
 * statuses, and briefly cache expensive responses.
 */

import { ENDED, whyNotReady } from '../../cluster/diagnostics/health.js'
import type { NamingOperator } from '../../cluster/entity-operator.js'
import type { Membership } from '../../cluster/membership.js'
import { findMember } from '../../cluster/messaging/member-lookup.js'
import type { Operator } from '../../cluster/operator.js'
import type { ClusterState } from '../../membership/model/model.js'
import { type Controlled, down, failureOf, found, leave, requireJoined } from '../control-socket/commands.js'
import { type EntityRequest, executeEntityRequest } from '../control-socket/entities.js'
import { type ErrorCode, json, jsonText, type Reply, refusal } from './exchange.js'
import type { Metrics } from './metrics.js'

/** Optional hooks from the code that starts the node. */
export interface ManagementExtras {
  /** Answers a bootstrap probe. `from` is the caller's contact point. Default: the route returns 501. */
  readonly contact?: ((from: string | undefined) => unknown) | undefined
  /** What this node waits for before it joins; undefined without a bootstrap. */
  readonly bootstrap?: (() => unknown) | undefined
  /** Gives seeds to a node that is looking for its cluster. Returns false if it is not looking. */
  readonly join?: ((seeds: readonly string[]) => boolean) | undefined
  /** Provides metrics before the join, so that alerts can detect a node that never joins. */
  readonly node?: Membership | undefined
  /** Returns host names to accept in addition to `allowedHosts`. */
  readonly names?: (() => readonly string[]) | undefined
  /** The directory of the built dashboard. Default: the one in this package. */
  readonly dashboard?: string | undefined
}

const REFUSALS: Readonly<Record<string, readonly [status: number, code: ErrorCode]>> = {
  ERR_NOT_JOINED: [503, 'notJoined'],
  ERR_SKEIN_NOT_MEMBER: [404, 'notFound'],
  ERR_SKEIN_CLOSED: [503, 'closed'],
  ERR_SKEIN_BUSY: [429, 'tooManyRequests'],
  ERR_REACHABLE: [409, 'reachable'],
  ERR_NOT_WAITING: [409, 'notWaiting'],
  ERR_SKEIN_INVALID_OPTION: [400, 'invalidArgument'],
}

const SHARD_FAILED = [502, 'shardFailed'] as const
const INTERNAL = [500, 'unknown'] as const

const NO_BOOTSTRAP = refusal(501, 'notInstalled', 'this node was started without a bootstrap')

/** A member's reason can quote the errors of its storage, its units or its discovery. */
const REASON_WITHHELD = 'send a token of this server to see the reason'

export class Answers {
  readonly #controlled: Controlled
  readonly #extras: ManagementExtras
  readonly #metrics: Metrics
  readonly #ageMaxMs: number
  /** Cached responses, by command. */
  readonly #cache = new Map<string, { readonly reply: Reply | Promise<Reply>; readonly atMs: number }>()
  #state: { readonly of: ClusterState; readonly text: string } | undefined
  #watchedForClose: Membership | undefined
  #closed = false

  constructor(controlled: Controlled, extras: ManagementExtras, metrics: Metrics, ageMaxMs: number) {
    this.#metrics = metrics
    this.#controlled = controlled
    this.#extras = extras
    this.#ageMaxMs = ageMaxMs
  }

  /** Undefined until this node has joined. */
  get cluster(): Membership | undefined {
    const cluster = this.#controlled.cluster()
    if (cluster !== this.#watchedForClose) {
      this.#watchedForClose = cluster
      void cluster?.closed.then(() => {
        this.#closed = true
      })
    }
    return cluster
  }

  /** Returns the refusal for a known path that this kind of node does not serve. */
  unserved(_path: string): Reply | undefined {
    return undefined
  }

  /** Returns the state as JSON, cached per state. Undefined until this node has joined. */
  stateText(): string | undefined {
    const state = this.cluster?.state
    if (state === undefined) return undefined
    if (this.#state?.of !== state) this.#state = { of: state, text: JSON.stringify(state) }
    return this.#state.text
  }

  members(): Reply {
    const text = this.#isOutside ? undefined : this.stateText()
    return text === undefined ? this.#read(({ state }) => state) : jsonText(200, text)
  }

  member(node: string): Reply {
    return this.#read(({ state }) => findMember(state.members, node))
  }

  explain(): Reply {
    return this.cached('explain', () => this.#read((cluster) => cluster.explain()))
  }

  peers(): Reply {
    return this.cached('peers', () => this.#read((cluster) => ({ peers: cluster.peers() })))
  }

  /** `own` holds the management server's counters. */
  counters(own: Readonly<Record<string, number>>): Reply {
    const named = Object.entries(own).map(([name, count]) => [`management.${name}`, count])
    return this.#read((cluster) => ({ counters: { ...cluster.counters(), ...Object.fromEntries(named) } }))
  }

  units(prefix: string): Promise<Reply> {
    return this.#askMembers(prefix === '' ? 'units' : undefined, (operator) => operator.ownership({ prefix }))
  }

  mailboxes(name: string, id: string): Promise<Reply> {
    const ask = (operator: Operator) => (operator as Operator & NamingOperator).survey({ name, id })
    return this.#askMembers(name + id === '' ? 'mailboxes' : undefined, ask)
  }

  #askMembers(cacheName: string | undefined, ask: (operator: Operator) => unknown) {
    const query = async () => {
      try {
        return json(200, await ask(requireJoined(this.#controlled).operator))
      } catch (error) {
        return this.refusalOf(error)
      }
    }
    return cacheName === undefined ? query() : this.cached(cacheName, query)
  }

  calls(): Reply {
    const { cluster } = this
    if (cluster === undefined) return this.members()
    return this.cached('calls', () => {
      this.#metrics.measureCalls(cluster)
      return json(200, cluster.operator.calls())
    })
  }

  transport(): Reply {
    return refusal(501, 'notInstalled', 'this node is a member of a cluster; read /cluster/explain instead')
  }

  async entities(request: object): Promise<Reply> {
    try {
      const result = await executeEntityRequest(
        requireJoined(this.#controlled).operator,
        request as EntityRequest,
      )
      return { ...json(200, result), logged: JSON.stringify({ ...request, entities: result.count }) }
    } catch (error) {
      return this.refusalOf(error, true)
    }
  }

  decisions(): Reply {
    return this.cached('decide', () => this.#read(({ operator }) => ({ decisions: operator.whatIf() })))
  }

  down(node: string, onlyUnreachable: boolean): Reply {
    return this.accept(() => down(this.#controlled, node, onlyUnreachable))
  }

  leave(node: string): Reply {
    return this.accept(() => leave(this.#controlled, node))
  }

  found(): Reply {
    this.#cache.clear()
    return this.accept(() => found(this.#controlled))
  }

  goOnWithout(nodes: readonly string[]): Reply {
    return this.accept(() => requireJoined(this.#controlled).goOnWithout(nodes))
  }

  join(seeds: readonly string[]): Reply {
    if (this.#extras.join?.(seeds) === true) return json(202, { accepted: true })
    const why =
      'this node is not looking for a cluster: it is a member, or already has seeds; nothing changed'
    return refusal(409, 'notWaiting', why)
  }

  contact(from: string | undefined): Reply {
    return this.#extras.contact === undefined ? NO_BOOTSTRAP : json(200, this.#extras.contact(from))
  }

  bootstrap(): Reply {
    const explanation = this.#extras.bootstrap?.()
    return explanation === undefined ? NO_BOOTSTRAP : json(200, explanation)
  }

  metrics(): Reply | Promise<Reply> {
    const cluster = this.cluster ?? this.#extras.node
    return cluster === undefined ? this.members() : this.cached('metrics', () => this.#metrics.reply(cluster))
  }

  /** Ignores the cluster state, so that a partition does not make an orchestrator restart nodes. */
  alive(): Reply {
    return json(200, { alive: true })
  }

  ready(isStranger = false): Reply {
    const reason = this.#whyNotReady()
    const why = isStranger && reason !== undefined ? REASON_WITHHELD : reason
    const certificateExpiresAt = this.cluster?.health().certificateExpiresAt
    return json(why === undefined ? 200 : 503, { ready: why === undefined, why, certificateExpiresAt })
  }

  startup(isStranger = false): Reply {
    if (this.cluster !== undefined) return json(200, { started: true })
    return json(503, { started: false, why: isStranger ? REASON_WITHHELD : this.#notInClusterText() })
  }

  #whyNotReady(): string | undefined {
    const cluster = this.cluster
    if (this.#closed) return ENDED
    if (cluster === undefined || this.#isOutside) return this.#notInClusterText()
    return whyNotReady(cluster.state) ?? cluster.health().why
  }

  get #isOutside(): boolean {
    return this.#controlled.outsider?.()?.why !== undefined
  }

  #notInClusterText(): string {
    const why = this.#controlled.outsider?.()?.why
    const what = `this node ${this.cluster === undefined ? 'has not joined yet' : 'is not in a cluster now'}`
    return why === undefined ? what : `${what}: ${why}`
  }

  #read(view: (cluster: Membership) => unknown): Reply {
    let body: unknown
    try {
      body = view(requireJoined(this.#controlled))
    } catch (error) {
      return this.refusalOf(error)
    }
    return json(200, body)
  }

  /** Runs a command that starts a change. */
  accept(command: () => void): Reply {
    try {
      command()
      return json(202, { accepted: true })
    } catch (error) {
      return this.refusalOf(error)
    }
  }

  /** With `isOfShard`, any other `SkeinError` comes from the owner of a shard. */
  protected refusalOf(error: unknown, isOfShard = false): Reply {
    const { code, message } = failureOf(error)
    const other = isOfShard && code.startsWith('ERR_SKEIN_') ? SHARD_FAILED : INTERNAL
    return refusal(...(REFUSALS[code] ?? other), message)
  }

  protected cached<R extends Reply | Promise<Reply>>(name: string, make: () => R): R {
    const nowMs = performance.now()
    const cache = this.#cache.get(name)
    if (cache !== undefined && nowMs - cache.atMs < this.#ageMaxMs) return cache.reply as R
    const reply = make()
    this.#cache.set(name, { reply, atMs: nowMs })
    return reply
  }
}
