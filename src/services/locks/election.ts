/**
 * Leader election. An election is a unit that does nothing and stays with its owner, which is the leader. So
 * it gets its failover and its fencing tokens from the unit service.
 */

import { SkeinError } from '../../base/errors.js'
import { optionsCheck } from '../../base/options/argument.js'
import { text } from '../../base/options/checks.js'
import type { Member } from '../../membership/model/model.js'
import { parentOf } from '../../messaging/requests/parent.js'
import { lastFence } from '../units/allocation/fencing-token.js'
import { fenceIn, ownerOf, UNIT_PREFIX } from '../units/delivery/locate.js'
import { UNIT_LIMITS } from '../units/limits.js'
import type { RunningUnit, UnitContext } from '../units/unit.js'
import type { UnitService } from '../units/unit-service.js'
import { LOCK_LIMITS } from './limits.js'
import type { Election, ElectionOptions, Tenure } from './lock.js'
import { endOf, type ParentEnd, watchParent } from './parent-watch.js'
import type { LockRuntime } from './table-server.js'

/** Records the fencing token of the last leader that stepped down, because a unit's record outlives it. */
const ENDED_PREFIX = 'election-ended/'

type ElectionUnits = Pick<UnitService, 'offer' | 'withdraw'>

const checkElectionName = text(LOCK_LIMITS.electionBytesMax)
const checkOptions = optionsCheck<ElectionOptions>({ parent: true }, 'Iterate over its result with for await')

export class LiveElection implements Election {
  readonly name: string
  readonly #unit: string
  readonly #parts: LockRuntime
  readonly #units: ElectionUnits
  #tenure: Tenure | undefined
  #loop: AsyncGenerator<Tenure, void> | undefined
  /** Resolves when the current iteration of the user's loop has ended. */
  #iterationEnded: Promise<void> | undefined
  #endIteration: (() => void) | undefined
  #wake: (() => void) | undefined
  #closing: Promise<void> | undefined
  /** What the loop throws after the parent has ended. */
  #failure: SkeinError | undefined
  readonly #unlisten: () => void
  readonly #unwatchParent: (() => void) | undefined

  constructor(name: string, parts: LockRuntime, units: ElectionUnits, options?: ElectionOptions) {
    this.name = checkElectionName(name, 'name')
    const parent = parentOf(checkOptions(options).parent)
    const ended = endOf(parent)
    if (ended !== undefined) throw this.#errorOf(ended)
    this.#unit = `skein:election/${name}`
    this.#parts = parts
    this.#units = units
    units.offer(
      { group: this.#unit, placement: 'home', shards: 0, standBy: undefined },
      {
        isPersisted: false,
        intervalMs: UNIT_LIMITS.snapshotIntervalMs,
        start: (context) => this.#start(context),
      },
    )
    this.#unlisten = parts.runtime.cluster.on('closed', () => void this.close(), {})
    this.#unwatchParent = parent && watchParent(parent, parts.runtime.clock, (end) => this.#onParentEnd(end))
  }

  get isLeader(): boolean {
    return this.#tenure?.signal.aborted === false && this.#parts.coordination.permit.isValid
  }

  get leader(): Member | undefined {
    const { directory, runtime } = this.#parts
    const { self, members } = runtime.cluster.state
    if (this.isLeader) return self
    const record = directory.get(UNIT_PREFIX + this.#unit)
    const uid = ownerOf(record)?.uid
    if (uid === self.uid || directory.get(ENDED_PREFIX + this.name)?.value === fenceIn(record))
      return undefined
    return members.find((member) => member.uid === uid && member.status !== 'down')
  }

  [Symbol.asyncIterator](): AsyncIterator<Tenure> {
    this.#loop ??= this.#tenures()
    return this.#loop
  }

  close(): Promise<void> {
    this.#closing ??= this.#units.withdraw(this.#unit)
    this.#unwatchParent?.()
    this.#unlisten()
    this.#endIteration?.()
    this.#wake?.()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Steps down as in a graceful handoff, so the next leader starts after the current iteration. */
  #onParentEnd(end: ParentEnd): void {
    this.#failure = this.#errorOf(end)
    this.#closing = this.#units.withdraw(this.#unit).finally(this.#unlisten)
    this.#wake?.()
  }

  #errorOf({ code, why }: ParentEnd): SkeinError {
    return new SkeinError(
      code,
      `this node is no candidate in the election ${JSON.stringify(this.name)}: ${why}`,
    )
  }

  #start({ fence, signal, ready }: UnitContext): RunningUnit {
    this.#tenure = { name: this.name, fence, signal, ready }
    this.#wake?.()
    return {
      stop: async () => {
        // In a graceful handoff, the next leader starts only after the user's loop body has returned.
        await this.#iterationEnded
        const { directory, runtime } = this.#parts
        try {
          directory.put(ENDED_PREFIX + this.name, lastFence(fence), fence)
        } catch (error) {
          runtime.logger.debug({ err: error }, `cannot record that ${this.name} has no leader`)
        }
      },
    }
  }

  async *#tenures(): AsyncGenerator<Tenure, void> {
    let last: Tenure | undefined
    try {
      while (this.#closing === undefined) {
        const tenure = this.#tenure
        if (tenure === undefined || tenure === last || tenure.signal.aborted) {
          await new Promise<void>((resolve) => {
            this.#wake = resolve
          })
          continue
        }
        last = tenure
        this.#iterationEnded = new Promise((resolve) => {
          this.#endIteration = resolve
        })
        yield tenure
        this.#endIteration?.()
      }
      if (this.#failure !== undefined) throw this.#failure
    } finally {
      await this.close()
    }
  }
}
