/** Executes the commands of this node's application or operator, by passing each to its component. */
import type { Uid } from '../base/address.js'
import type { Context } from './context/context.js'
import { prepareShutdown } from './convergence/cluster-shutdown.js'
import type { FormationTracker } from './founding/formation-facts.js'
import type { Broadcasts } from './gossip/broadcasts.js'
import type { Command } from './input-kinds.js'
import type { Joining } from './join/joining.js'
import type { DeathWatch } from './leave/death-watch.js'
import type { Leaving } from './leave/leaving.js'
import type { SystemMessages } from './leave/system-messages.js'
import type { Quarantine } from './reachability/quarantine.js'
import { nextGeneration } from './state/lineage.js'

export class Commands {
  constructor(
    private readonly context: Context,
    private readonly broadcasts: Broadcasts,
    private readonly deathWatch: DeathWatch,
    private readonly quarantine: Quarantine,
    private readonly joining: Joining,
    private readonly leaving: Leaving,
    private readonly system: SystemMessages,
    private readonly formation: FormationTracker,
  ) {}

  execute(input: Command): void {
    switch (input.type) {
      case 'down':
        return this.downOrLeave(input.uid, 'down')
      case 'leave':
        return this.downOrLeave(input.uid, 'leave')
      case 'setMetadata':
        if (this.context.isMember) this.context.state.putMetadata(input.metadata)
        return
      case 'broadcast':
        return this.broadcasts.send(input.name, input.bytes)
      case 'watchDeath':
        return this.deathWatch.watch(input.uid, input.failAfterMs)
      case 'unwatchDeath':
        return this.deathWatch.unwatch(input.uid)
      case 'quarantine': {
        const entry = this.context.state.currentMember(input.uid)
        if (entry !== undefined) this.quarantine.add(entry, 'operator')
        return
      }
      case 'prepareShutdown':
        return prepareShutdown(this.context)
      case 'found':
        return this.joining.order()
      case 'goOnWithout':
        goOnWithout(this.context)
        return this.formation.giveUpDownedDisks()
      case 'voting':
        this.leaving.isVoting = input.isVoting
        return
      case 'exitReady':
        return this.leaving.finish()
    }
  }

  /** Changes the member's status. The change spreads by gossip, and the member is also notified directly. */
  private downOrLeave(uid: Uid, downOrLeave: 'down' | 'leave'): void {
    const entry = this.context.state.currentMember(uid)
    if (entry === undefined) return
    this.context.state.changeMember(
      uid,
      downOrLeave === 'down' ? { status: 'down', downReason: 'operator' } : { status: 'leaving' },
    )
    if (uid !== this.context.self) this.system.send(entry, downOrLeave)
    const warning = downOrLeave === 'down' ? missingQuorumWarning(this.context, entry.nodeId) : undefined
    const strategy = this.context.settings.downing.name
    if (warning !== undefined) this.context.publish({ type: 'downingWarning', strategy, warning })
  }
}

// The operator's override for a lost quorum: the reachable members continue without the others. They start a
// new lineage, which decides which side yields if the others reappear.
//
// A lineage is a cluster's identity and its rank in a merge (`state/lineage.ts`).

/** Removes all other members that are down or unreachable, at once and without a quorum. */
export function goOnWithout(context: Context): void {
  const { state, self } = context
  if (!context.isMember) return
  const lost = context
    .currentMembers()
    .filter((m) => m.uid !== self && (m.status === 'down' || context.isUnreachable(m.uid)))
  if (lost.length === 0) return
  const peak = context.currentMembers().length - lost.length
  state.lineage = nextGeneration(state.lineage, self, peak)
  for (const { uid } of lost)
    state.changeMember(uid, { status: 'removed', cause: 'downed', downReason: 'operator' })
}

/** The warning for a `down` command that lacks a quorum. Undefined if there is one. */
export function missingQuorumWarning(context: Context, nodeId: string): string | undefined {
  const { voters } = context
  const isReached = (uid: Uid): boolean => !context.isUnreachable(uid)
  if (voters.hasQuorum(isReached)) return undefined
  const { reached, counted } = voters.tally(isReached)
  return (
    `${nodeId} is marked as down, and that takes effect when enough members agree: ${reached} of ${counted} can be reached. ` +
    'Repair the network, or let the reachable members continue without the others (goOnWithout)'
  )
}
