/**
 * Where nodes find each other by discovery, two clusters may have been founded by nodes that were shown different lists, and neither knows an
 * address of the other. So the leader goes on asking: now and then a few of the contact points that discovery names. Whoever answers
 * there for members that are none of this cluster belongs to another one, and where those are found is told.
 */
import { type Address, formatAddress, type UniqueAddress } from '../core/model/address.js'
import type { ClusterState } from '../core/model/model.js'
import type { Discovery } from '../discovery/discovery.js'
import { OneTimer, type ShellClock } from '../time/clock.js'
import { askerText, type ContactAnswer } from './contact.js'
import type { Credentials } from './credentials.js'
import { BOOTSTRAP_LIMITS } from './limits.js'
import { lookUpInTime } from './lookup.js'
import { Questioner } from './questioner.js'

export interface LookoutParts {
  readonly discovery: Discovery
  readonly self: UniqueAddress
  /** This node's own contact point; its port is the default for those that discovery names. */
  readonly contactPoint: Address
  readonly lookupIntervalMs: number
  readonly probeTimeoutMs: number
  readonly credentials?: Credentials
  readonly clock: ShellClock
  readonly random: () => number
  readonly state: () => ClusterState
  /** Members of another cluster of this name. */
  readonly found: (members: readonly Address[]) => void
}

export class Lookout {
  readonly #parts: LookoutParts
  readonly #timer: OneTimer
  readonly #questioner: Questioner
  readonly #ended = new AbortController()

  constructor(parts: LookoutParts) {
    this.#parts = parts
    this.#questioner = new Questioner(parts.probeTimeoutMs, parts.credentials)
    this.#timer = new OneTimer(parts.clock, () => void this.#look())
  }

  start(): void {
    if (this.#ended.signal.aborted) return
    const { clock, random, lookupIntervalMs } = this.#parts
    const intervalMs = BOOTSTRAP_LIMITS.lookoutIntervals * lookupIntervalMs
    this.#timer.arm(clock.nowMs() + intervalMs * (0.8 + 0.4 * random()))
  }

  /** Idempotent. */
  stop(): void {
    this.#ended.abort()
    this.#timer.arm(undefined)
    this.#questioner.close()
  }

  async #look(): Promise<void> {
    const { state, self } = this.#parts
    if (state().leader?.uid === self.uid) {
      const answers = await Promise.all((await this.#lookUp()).map((point) => this.#ask(point)))
      const others = answers.flatMap((answer) => (answer === undefined ? [] : this.#strangersIn(answer)))
      const distinct = new Map(others.map((address) => [formatAddress(address), address]))
      if (distinct.size > 0 && !this.#ended.signal.aborted)
        this.#parts.found([...distinct.values()].slice(0, BOOTSTRAP_LIMITS.membersNamedMax))
    }
    this.start()
  }

  /** A few at a time, drawn anew each time: of two clusters of a like size one of them belongs to the other soon. */
  async #lookUp(): Promise<readonly Address[]> {
    const { discovery, contactPoint, random } = this.#parts
    try {
      const named = await lookUpInTime(discovery, this.#ended.signal)
      const keyed = named.map((point) => ({ point, key: random() })).sort((a, b) => a.key - b.key)
      return keyed
        .slice(0, BOOTSTRAP_LIMITS.lookoutProbesMax)
        .map(({ point }) => ({ host: point.host, port: point.port ?? contactPoint.port }))
    } catch {
      // It is asked again at the next turn, and nothing here depends on it: this node is a member.
      return []
    }
  }

  async #ask(point: Address): Promise<ContactAnswer | undefined> {
    const { self, contactPoint } = this.#parts
    const asker = askerText({ contactPoint: formatAddress(contactPoint), uid: self.uid, isMember: true })
    try {
      return await this.#questioner.ask(point, asker)
    } catch {
      // Whoever is silent now may answer at another turn.
      return undefined
    } finally {
      this.#questioner.hangUp(point)
    }
  }

  /** The members that an answer names, where none of them is known here. */
  #strangersIn({ cluster, uid, members }: ContactAnswer): readonly Address[] {
    const state = this.#parts.state()
    const known = new Set(state.members.map((member) => formatAddress(member.address)))
    const isStrange = cluster === state.cluster && !state.members.some((member) => member.uid === uid)
    return isStrange && members.every((address) => !known.has(formatAddress(address))) ? members : []
  }
}
