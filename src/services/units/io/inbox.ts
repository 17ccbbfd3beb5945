/**
 * Passes received messages to the allocation machine. An optimisation: a step of the coordinator visits all
 * members, so in a large cluster one step takes many reports.
 */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { AllocationInput } from '../allocation/machine-io.js'

/** Reports are batched for the member count divided by this, in milliseconds. */
const MEMBERS_PER_BATCH_MS = 20

export class AllocationInbox {
  #reports: AllocationInput[] = []
  #timer: { cancel(): void } | undefined

  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly submit: (inputs: readonly AllocationInput[]) => void,
  ) {}

  add(input: Extract<AllocationInput, { readonly type: 'message' }>): void {
    const { cluster, clock } = this.runtime
    const delayMs = Math.floor(cluster.state.members.length / MEMBERS_PER_BATCH_MS)
    if (delayMs === 0 || input.message.type !== 'report') return this.submit([input])
    this.#reports.push(input)
    this.#timer ??= clock.schedule(delayMs, () => {
      const reports = this.#reports
      this.clear()
      this.submit(reports)
    })
  }

  clear(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#reports = []
  }
}
