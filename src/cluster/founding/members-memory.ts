/** The members of the cluster that this node is in, or was in last: where its next incarnation looks first. */
import type { Address } from '../../core/model/address.js'
import type { LastMember } from '../../core/model/settings.js'
import type { Logger } from '../../options/types.js'
import type { ShellClock } from '../../time/clock.js'
import { type LastMembersKeeper, withFormer } from './last-members.js'

/**
 * Whoever is killed before it has written remembers too few, and may take them for a majority. Among few members each one decides that, and a look
 * costs nothing; among many it is the reverse, and changes are gathered.
 */
const SETTLE_PER_MEMBER_MS = 2
const SETTLE_MAX_MS = 1000

/** The nodeId under which an address is kept where a cluster is known to be. */
const SOMEBODY = ''

/** Undefined: this node is in no cluster, and what is remembered stands. */
type Look = () => readonly LastMember[] | undefined

export class MembersMemory {
  readonly #keeper: LastMembersKeeper | undefined
  readonly #comesBack: boolean
  readonly #clock: ShellClock
  readonly #logger: Logger
  #members: readonly LastMember[] = []
  #sentTo: readonly Address[] = []
  #written = '[]'
  #timer: { cancel(): void } | undefined

  /** `comesBack`: in this process. To look at the end would be too late then: a node that is marked as down has no members to remember. */
  constructor(keeper: LastMembersKeeper | undefined, clock: ShellClock, logger: Logger, comesBack = false) {
    this.#comesBack = comesBack
    this.#keeper = keeper
    this.#clock = clock
    this.#logger = logger
  }

  get members(): readonly LastMember[] {
    return this.#members
  }

  /** Where the cluster is that the last one has given way to, until this node has members to remember again. */
  get sentTo(): readonly Address[] {
    return this.#sentTo
  }

  /** What an earlier process has kept. A node that cannot read it is one that remembers nothing. */
  async load(): Promise<void> {
    try {
      const kept = (await this.#keeper?.read()) ?? []
      this.#members = kept.filter(({ nodeId }) => nodeId !== SOMEBODY)
      this.#sentTo = kept.filter(({ nodeId }) => nodeId === SOMEBODY).map(({ address }) => address)
      this.#written = JSON.stringify(kept)
    } catch (err) {
      this.#logger.warn({ err }, 'the members of the last cluster cannot be read; the seeds are asked alone')
    }
  }

  /** Resolves when nothing waits to be written. */
  async settled(): Promise<void> {
    await this.#keeper?.settled?.()
  }

  /** Looks in a moment. */
  changed(look: Look): void {
    if (this.#keeper === undefined && !this.#comesBack) return
    const settleMs = Math.min(SETTLE_MAX_MS, this.#members.length * SETTLE_PER_MEMBER_MS)
    this.#timer ??= this.#clock.schedule(settleMs, () => this.settle(look))
  }

  /** Its cluster has given way to the one at `sentTo`, and must not be founded anew: nor by a process that starts before this one has got there. */
  forget(sentTo: readonly Address[] = []): void {
    this.#sentTo = sentTo
    this.settle(() => [])
  }

  /** Looks now. */
  settle(look: Look): void {
    this.#timer?.cancel()
    this.#timer = undefined
    const seen = look()
    if (seen !== undefined) this.#members = withFormer(seen, this.#members)
    if (this.#members.length > 0) this.#sentTo = []
    if (this.#keeper === undefined) return
    const asked = this.#sentTo.map((address) => ({ nodeId: SOMEBODY, address, isFormer: true }))
    const kept = [...this.#members, ...asked]
    const text = JSON.stringify(kept)
    if (text === this.#written) return
    this.#written = text
    this.#keeper.write(kept)
  }
}
