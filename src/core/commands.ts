/** Executes the commands of this node's application or operator, by passing each to its component. */

import type { Env } from './context/context.js'
import type { Broadcasts } from './gossip/broadcasts.js'
import type { Command } from './input-kinds.js'
import type { Joining } from './join/joining.js'
import { prepareShutdown } from './leave/cluster-shutdown.js'
import type { DeathWatch } from './leave/death-watch.js'
import type { Departure } from './leave/leaving.js'
import type { Quarantine } from './leave/quarantine.js'
import type { SystemMessages } from './leave/system-messages.js'
import { goOnWithout, whatItTakes } from './merge/force-new-cluster.js'
import type { Uid } from './model/address.js'

export class Commands {
  constructor(
    private readonly env: Env,
    private readonly broadcasts: Broadcasts,
    private readonly deathWatch: DeathWatch,
    private readonly quarantine: Quarantine,
    private readonly joining: Joining,
    private readonly departure: Departure,
    private readonly system: SystemMessages,
  ) {}

  obey(input: Command): void {
    switch (input.type) {
      case 'down':
        return this.command(input.uid, 'down')
      case 'leave':
        return this.command(input.uid, 'leave')
      case 'setMetadata':
        if (this.env.isMember) this.env.state.putMetadata(input.metadata)
        return
      case 'broadcast':
        return this.broadcasts.send(input.name, input.bytes)
      case 'watchDeath':
        return this.deathWatch.watch(input.uid, input.failAfterMs)
      case 'unwatchDeath':
        return this.deathWatch.unwatch(input.uid)
      case 'quarantine': {
        const entry = this.env.state.living(input.uid)
        if (entry !== undefined) this.quarantine.add(entry, 'operator')
        return
      }
      case 'prepareShutdown':
        return prepareShutdown(this.env)
      case 'found':
        return this.joining.order()
      case 'goOnWithout':
        return goOnWithout(this.env)
      case 'exitReady':
        return this.departure.finish()
    }
  }

  /** Changes the member's status. The change spreads by gossip, and the member is also notified directly. */
  private command(uid: Uid, command: 'down' | 'leave'): void {
    const entry = this.env.state.living(uid)
    if (entry === undefined) return
    this.env.state.changeMember(
      uid,
      command === 'down' ? { status: 'down', downReason: 'operator' } : { status: 'leaving' },
    )
    if (uid !== this.env.self) this.system.send(entry, command)
    const warning = command === 'down' ? whatItTakes(this.env, entry.nodeId) : undefined
    const strategy = this.env.settings.downing.name
    if (warning !== undefined) this.env.publish({ type: 'downingWarning', strategy, warning })
  }
}
