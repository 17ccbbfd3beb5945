/** What is no unit, and must be in one place only all the same: it stops when units would, and moves when they may. */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { isUid, type Uid } from '../../core/model/address.js'
import { isSkeinError } from '../../errors.js'
import type { Assurance } from './lifecycle/output-gate.js'
import { WORK_LIMITS } from './limits.js'

/** Reserved for it: asks the keeper who may run anything. */
const TOPIC = 'skein:may-run'

export interface TenancyPorts {
  readonly runtime: ServiceRuntime
  readonly assurance: Assurance
  /** How long others wait with the units of a member that was removed. */
  readonly marginMs: number
  /** Members, and those that were removed and may run on: by the keeper, and undefined on any other node. */
  byKeeper(): readonly Uid[] | undefined
  /** The same by what this node has seen itself; undefined while it has not been a member for long enough. */
  byItself(upForMs: number): readonly Uid[] | undefined
}

export class Tenancy {
  readonly #ports: TenancyPorts
  #lost: ((isMember: boolean) => void) | undefined

  constructor(ports: TenancyPorts) {
    this.#ports = ports
  }

  /** Something depends on it. */
  get isBegun(): boolean {
    return this.#lost !== undefined
  }

  /** Nobody can have taken this node for dead. */
  get isSure(): boolean {
    return this.#ports.assurance.isSure
  }

  /** For each node that has heard of units: it may become the keeper. */
  serve(): void {
    this.#ports.runtime.cluster.handle(TOPIC, (_, { from }) => {
      const uids = this.isSure ? this.#ports.byKeeper() : undefined
      return JSON.stringify(uids?.includes(from.uid) ? uids : null)
    })
  }

  /** `lost` is called whenever all units must stop here. */
  begin(lost: (isMember: boolean) => void): void {
    this.#lost = lost
    this.#ports.assurance.watch(true)
  }

  lose(isMember: boolean): void {
    this.#lost?.(isMember)
  }

  ready(signal: AbortSignal): Promise<void> {
    return this.#ports.assurance.ready(signal)
  }

  /** All that may run anything; undefined where that is not known now. */
  async mayRun(): Promise<ReadonlySet<Uid> | undefined> {
    const { cluster } = this.#ports.runtime
    const up = cluster.state.members.filter(({ status }) => status === 'up')
    // Where all leave nobody is given anything.
    if (up.length === 0) return undefined
    const keeper = up.reduce((oldest, member) => (member.upNumber < oldest.upNumber ? member : oldest))
    try {
      const answer = await cluster.request(keeper, TOPIC, '', { timeoutMs: WORK_LIMITS.wordMs })
      const uids: unknown = JSON.parse(Buffer.from(answer).toString())
      return Array.isArray(uids) && uids.every(isUid) ? new Set(uids) : undefined
    } catch (error) {
      // A keeper of an earlier release does not know the question.
      if (!isSkeinError(error) || error.code !== 'ERR_SKEIN_NO_HANDLER') return undefined
      const uids = this.#ports.byItself(this.#ports.marginMs + WORK_LIMITS.laterMs)
      return uids && new Set(uids)
    }
  }
}
