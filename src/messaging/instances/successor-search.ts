/** Samples the address of an instance that shuts down, because a proxy may already lead to its successor. */
import type { Address } from '../../base/address.js'
import { backoffMs } from '../../base/time/delays.js'
import type { BalancedPorts } from './balanced-instances.js'
import type { Incarnation } from './instance.js'
import { SAMPLE_LIMITS as LIMITS } from './limits.js'
import { SampleSchedule } from './sample-schedule.js'

export class SuccessorSearch {
  readonly #schedule: SampleSchedule
  #samples = 0
  #isStopped = false

  /** `onFound` is called once another process has answered. */
  constructor(
    address: Address,
    readonly leaving: Incarnation,
    { endpoint, table, serverName, random, onChange }: Omit<BalancedPorts, 'isLinked'>,
    onFound: () => void,
  ) {
    this.#schedule = new SampleSchedule({
      plane: endpoint.plane,
      random,
      isUrgent: () => true,
      pauseMs: () => backoffMs(LIMITS.roundMs, LIMITS.pauseMs, this.#samples >> 3),
      sample: (onEnd) =>
        table.samples.start(address, serverName, (found) => {
          const wasAwaited = this.isAwaited
          this.#samples += 1
          onEnd(found !== undefined)
          if (this.#isStopped) return
          if (found !== undefined && found.uid !== leaving.uid) onFound()
          else if (wasAwaited) onChange()
        }),
    })
    this.#schedule.awaitRound()
  }

  /** True until the first round has ended. */
  get isAwaited(): boolean {
    return this.#schedule.isAwaited
  }

  stop(): void {
    this.#isStopped = true
    this.#schedule.stop()
  }
}
