/** Random changes to a shard, with a plain model of the state that they must produce. */

import { createRandom } from '../../../../src/base/time/random.js'
import { atOnce } from '../../../../src/services/snapshots/changes/slices.js'
import { readTable } from '../../../../src/services/snapshots/format/entity-table.js'
import type { SnapshotClaim } from '../../../../src/services/snapshots/snapshot-store.js'
import { UnitClaim } from '../../../../src/services/snapshots/unit-claim.js'
import { EntityStates } from '../../../../src/services/units/sharding/entity-states.js'

export type Contents = Readonly<Record<string, string>>

export function contentsOf(snapshot: Uint8Array | undefined): Contents {
  const entries = [...atOnce(readTable(snapshot ?? new Uint8Array())).values()]
  return Object.fromEntries(
    entries.map(({ id, state, isPassivated }) => [id, `${isPassivated ? 'resting' : 'running'} ${state}`]),
  )
}

/** A unit keeps its `UnitClaim`. The first save of each one is a full snapshot. */
const unitClaims = new WeakMap<SnapshotClaim, UnitClaim>()

export class Workload {
  readonly states = new EntityStates()
  readonly #model: Record<string, string> = {}
  readonly #random: () => number
  #steps = 0

  constructor(
    seed = 1,
    private readonly entities = 20,
    private readonly stateBytes = 40,
  ) {
    this.#random = createRandom(seed)
    for (let i = 0; i < entities; i += 1) this.#set(`é${i}`, 'running')
  }

  get contents(): Contents {
    return { ...this.#model }
  }

  /** Updates, passivates or deletes one entity. */
  step(): void {
    const [id, choice] = [`é${Math.floor(this.#random() * this.entities)}`, this.#random()]
    if (choice < 0.85) return this.#set(id, choice < 0.6 ? 'running' : 'resting')
    this.states.passivate(id, undefined)
    delete this.#model[id]
  }

  /** Saves each of `count` steps, and resolves with the last version. */
  async save(claim: SnapshotClaim, count = 1): Promise<number> {
    this.step()
    if (!unitClaims.has(claim)) unitClaims.set(claim, new UnitClaim(claim))
    const version = await unitClaims.get(claim)!.save(() => this.states.checkpoint())
    return count > 1 ? this.save(claim, count - 1) : version
  }

  #set(id: string, kind: 'running' | 'resting'): void {
    const state = `${++this.#steps}`.padEnd(this.stateBytes, '.')
    this.states[kind === 'running' ? 'record' : 'passivate'](id, Buffer.from(state))
    this.#model[id] = `${kind} ${state}`
  }
}
