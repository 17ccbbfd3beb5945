/**
 * Keeps using discovery after this node has joined, for two purposes. The leader probes a sample of the
 * contact points to find another cluster of this name, so that the two can merge (F6 in
 * docs/internals/rules.md). A node that misses voters reports those that discovery no longer lists, which
 * then count as gone (A7b).
 */

import { type Address, formatAddress, sameAddress, type Uid } from '../../base/address.js'
import { OneTimer } from '../../base/time/clock.js'
import type { ClusterState, DiscoveredNode } from '../../membership/model/model.js'
import type { Discovery } from '../discovery.js'
import type { ProbeParts } from './bootstrap.js'
import { askerText, type ContactAnswer, incarnationsIn } from './contact.js'
import { ContactClient } from './contact-client.js'
import { BOOTSTRAP_LIMITS } from './limits.js'
import { lookUpInTime } from './lookup.js'

export interface PeriodicDiscoveryParts extends ProbeParts {
  readonly discovery: Discovery
  readonly lookupIntervalMs: number
  readonly probeTimeoutMs: number
  readonly state: () => ClusterState
  /** Members of another cluster of this name. */
  readonly found: (members: readonly Address[], incarnations: readonly DiscoveredNode[]) => void
  /**
   * A7b (docs/internals/rules.md): the addresses of missing voters. `undiscovered` receives those of them
   * that discovery does not list.
   */
  readonly missing: () => readonly Address[]
  readonly undiscovered: (addresses: readonly Address[]) => void
}

export class PeriodicDiscovery {
  readonly #parts: PeriodicDiscoveryParts
  readonly #timer: OneTimer
  readonly #client: ContactClient
  readonly #ended = new AbortController()
  /** The pending probes, by contact point. */
  readonly #probes = new Map<string, Promise<ContactAnswer | undefined>>()
  #rounds = 0
  /** A member of this cluster that discovery listed at the last search. */
  #listedMember: Uid | undefined

  constructor(parts: PeriodicDiscoveryParts) {
    this.#parts = parts
    this.#client = new ContactClient(parts.probeTimeoutMs, parts.credentials)
    this.#timer = new OneTimer(parts.clock, () => void this.#runRound())
  }

  start(): void {
    if (this.#ended.signal.aborted) return
    const { clock, random, lookupIntervalMs } = this.#parts
    this.#timer.arm(clock.nowMs() + lookupIntervalMs * (0.8 + 0.4 * random()))
  }

  /** Idempotent. */
  stop(): void {
    this.#ended.abort()
    this.#timer.arm(undefined)
    this.#client.close()
  }

  async #runRound(): Promise<void> {
    const { state, self, undiscovered } = this.#parts
    const isDue = ++this.#rounds % BOOTSTRAP_LIMITS.searchIntervals === 0
    // F6: unless discovery lists a member, nodes that restart cannot find this cluster by themselves.
    const leaderSearches =
      state().leader?.uid === self.uid && (isDue || !this.#isReachable(this.#listedMember))
    // F5: the incarnations that a joiner has discovered may have ended before they could admit it.
    const searches = leaderSearches || (isDue && state().members.length === 0)
    const missing = this.#parts.missing()
    const points = searches || missing.length > 0 ? await this.#lookUp() : []
    if (searches) this.#search(points)
    if (missing.length > 0) undiscovered(await this.#unlisted(missing, points))
    this.start()
  }

  #isReachable(uid: Uid | undefined): boolean {
    return this.#parts.state().members.some((m) => m.uid === uid && m.reachability === 'reachable')
  }

  /**
   * Probes a new random sample each time, which soon includes a member of any cluster of a similar size.
   * Safety (F6): a silent contact point must delay neither the other answers nor the next search.
   */
  #search(points: readonly Address[]): void {
    const shuffled = points
      .map((point) => ({ point, key: this.#parts.random() }))
      .sort((a, b) => a.key - b.key)
    const others = new Map<string, Address>()
    const incarnations: DiscoveredNode[] = []
    const receive = (answer: ContactAnswer | undefined) => {
      if (answer === undefined || this.#ended.signal.aborted) return
      if (this.#isReachable(answer.uid)) this.#listedMember = answer.uid
      const before = others.size
      for (const address of this.#foreignMembersIn(answer))
        if (others.size < BOOTSTRAP_LIMITS.membersNamedMax) others.set(formatAddress(address), address)
      if (others.size === before) return
      incarnations.push(...incarnationsIn(answer))
      this.#parts.found([...others.values()], [...incarnations])
    }
    this.#listedMember = undefined
    for (const { point } of shuffled.slice(0, BOOTSTRAP_LIMITS.searchProbesMax))
      void this.#sharedProbe(point).then(receive)
  }

  /**
   * Discovery lists management servers, not members. For safety, an address counts as unlisted only if every
   * contact point that could belong to it answers as another node. Hosts are compared only if discovery
   * spells this node's host as it is advertised.
   */
  async #unlisted(missing: readonly Address[], points: readonly Address[]): Promise<readonly Address[]> {
    const isOnHost = (point: Address, node: Address) => sameAddress({ ...point, port: node.port }, node)
    const comparesHosts = points.some((point) => isOnHost(point, this.#parts.self.address))
    let unlisted = points.length === 0 ? [] : missing
    for (const point of points) {
      const possible = unlisted.filter((node) => !comparesHosts || isOnHost(point, node))
      if (possible.length === 0 || this.#ended.signal.aborted) continue
      const answer = await this.#sharedProbe(point)
      const listed = answer ? possible.filter((node) => sameAddress(node, answer.address)) : possible
      unlisted = unlisted.filter((node) => !listed.includes(node))
    }
    return unlisted
  }

  /** Empty if the lookup fails. The next round repeats it. */
  async #lookUp(): Promise<readonly Address[]> {
    const { discovery, contactPoint } = this.#parts
    const points = await lookUpInTime(discovery, this.#ended.signal).catch(() => [])
    return points.map(({ host, port }) => ({ host, port: port ?? contactPoint.port }))
  }

  #sharedProbe(point: Address): Promise<ContactAnswer | undefined> {
    const key = formatAddress(point)
    const probe = this.#probes.get(key) ?? this.#probe(point).finally(() => this.#probes.delete(key))
    this.#probes.set(key, probe)
    return probe
  }

  async #probe(point: Address): Promise<ContactAnswer | undefined> {
    const { self, contactPoint } = this.#parts
    const asker = askerText({ contactPoint: formatAddress(contactPoint), uid: self.uid, isMember: true })
    try {
      return await this.#client.ask(point, asker)
    } catch {
      // A later round probes it again.
      return undefined
    } finally {
      this.#client.disconnect(point)
    }
  }

  /** The members in an answer, if none of them belongs to this cluster. */
  #foreignMembersIn({ cluster, uid, members }: ContactAnswer): readonly Address[] {
    const state = this.#parts.state()
    const known = new Set(state.members.map((member) => formatAddress(member.address)))
    const isUnknownNode = cluster === state.cluster && !state.members.some((member) => member.uid === uid)
    return isUnknownNode && members.every((address) => !known.has(formatAddress(address))) ? members : []
  }
}
