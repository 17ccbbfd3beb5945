/** Leases for a `ScriptedNode` without their protocol: every member has one, and the oldest that is up coordinates. */
import { onTestFinished, vi } from 'vitest'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { Authority, type LeaseUser } from '../../../src/services/authority/authority.js'
import type { AuthorityRecord } from '../../../src/services/authority/protocol/record.js'
import { Coordination } from '../../../src/services/coordination/coordination.js'
import { UnitTokens } from '../../../src/services/units/allocation/coordinator.js'
import type { ScriptedNode } from './scripted-node.js'

const VIEW_EVENTS = ['memberUp', 'memberLeft', 'memberRemoved', 'rejoining'] as const

/** Until `start`, it is like the real service before any unit or lock. */
export class ScriptedLeases extends Authority {
  /** Clear it to let the lease run out. */
  isLeased = true
  #user: LeaseUser | undefined
  #term = 0
  #committed: AuthorityRecord | undefined

  constructor(private readonly node: ScriptedNode) {
    const { runtime, directory } = node
    const given = { clusterName: 'test', downing: manual(), storage: undefined, mayForget: true }
    super({ runtime, directory, detectionMs: () => 0, formerNodeIds: () => [], maxLoopStallMs: 0, ...given })
  }

  override attach(user: LeaseUser): void {
    this.#user = user
  }

  override start(): void {
    for (const type of VIEW_EVENTS) this.node.on(type, () => queueMicrotask(() => this.#commit()))
    this.endTerm()
  }

  override endTerm(): void {
    queueMicrotask(() => {
      this.#term = this.#user?.termMin() ?? 0
      this.#commit()
    })
  }

  override get hasLease(): boolean {
    return this.isLeased
  }

  override get leaseTerm(): number {
    return 0
  }

  override get coordinator(): string | undefined {
    return this.node.members.find(({ status }) => status === 'up')?.uid
  }

  override get committed(): AuthorityRecord | undefined {
    return this.#committed
  }

  #commit(): void {
    const { members, self } = this.node
    const record = { term: this.#term, voters: members } as unknown as AuthorityRecord
    this.#committed = this.coordinator === self.uid ? record : undefined
    this.#user?.changed()
  }
}

/** The coordinator's table has no standby, so assignments leave at once. */
export function scriptedCoordination(node: ScriptedNode): Coordination & { authority: ScriptedLeases } {
  // The scripted date starts at 0, so every term would wait for it (T1).
  const noWait = vi.spyOn(UnitTokens.prototype, 'waitMs').mockReturnValue(0)
  onTestFinished(() => noWait.mockRestore())
  const authority = new ScriptedLeases(node)
  const coordination = new Coordination(node.runtime, authority, node.self.uid)
  const { table } = coordination
  table.refresh = () => {
    table.record = authority.committed
  }
  table.whenStored = (send) => send()
  return Object.assign(coordination, { authority })
}
