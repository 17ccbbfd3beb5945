/**
 * Tells whether every member can read changes from a shared store. Liveness only: a member of an earlier release
 * refuses such a unit, so owners write full snapshots while there is one (P5).
 * Rule numbers refer to docs/internals/rules.md.
 */
import type { ServiceCluster } from '../../../cluster/service-runtime.js'
import type { Uid } from '../../../core/model/address.js'
import type { Member } from '../../../core/model/model.js'
import { isSkeinError } from '../../../errors.js'
import type { ShellClock } from '../../../time/clock.js'
import type { Authority } from '../../authority/authority.js'
import { SNAPSHOT_LIMITS } from '../limits.js'

/** An empty request. Releases before 0.4.0 have no handler. */
const TOPIC = 'skein:snapshots:reads-changes'

export class MemberSupport {
  readonly #answers = new Map<Uid, boolean>()
  /** The members that `#isSupported` is about. */
  #checkedMembers: readonly Member[] | undefined
  #isSupported = false
  /** Infinity during a round of requests. */
  #askAtMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly cluster: ServiceCluster,
    private readonly clock: ShellClock,
    private readonly authority: Pick<Authority, 'record'>,
  ) {
    cluster.handle(TOPIC, () => new Uint8Array())
    cluster.on('memberRemoved', ({ member }) => void this.#answers.delete(member.uid))
  }

  /** A new member changes the result only once it has answered. Otherwise each join would rewrite all units. */
  allReadChanges(): boolean {
    const { record } = this.authority
    // A record has rules only while all members run 0.4.0 or later, which saves the requests.
    if (record?.rules !== undefined) return true
    const { members, self } = this.cluster.state
    if (members === this.#checkedMembers || this.clock.nowMs() < this.#askAtMs) return this.#isSupported
    const others = members.filter(({ uid }) => uid !== self.uid)
    const hasOlder = others.some(({ uid }) => this.#answers.get(uid) === false)
    const unknown = others.filter(
      ({ uid, reachability }) => reachability === 'reachable' && !this.#answers.has(uid),
    )
    if (hasOlder || unknown.length === 0) [this.#checkedMembers, this.#isSupported] = [members, !hasOlder]
    else void this.#ask(unknown.slice(0, SNAPSHOT_LIMITS.fewMembers))
    return this.#isSupported
  }

  async #ask(members: readonly Member[]): Promise<void> {
    const timeoutMs = SNAPSHOT_LIMITS.answerTimeoutMs
    let pauseMs = 0
    this.#askAtMs = Number.POSITIVE_INFINITY
    const ask = async ({ uid }: Member) => {
      try {
        await this.cluster.request({ uid }, TOPIC, new Uint8Array(), { timeoutMs })
        this.#answers.set(uid, true)
      } catch (error) {
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_NO_HANDLER') this.#answers.set(uid, false)
        else pauseMs = timeoutMs
      }
    }
    await Promise.all(members.map(ask))
    this.#askAtMs = this.clock.nowMs() + pauseMs
  }
}
