/**
 * Builds an already formed cluster, for runs that are too large to form one over the network. The first
 * production machine founds the cluster and receives scripted messages in place of the other nodes. Each
 * other machine is then welcomed with the resulting state. All nodes start with the same state and no open
 * links.
 */

import { type Address, NO_UID, type Uid, type UniqueAddress } from '../../base/address.js'
import { manual } from '../../membership/downing/strategies/manual.js'
import type { Machine } from '../../membership/machine.js'
import { EMPTY_DELTA } from '../../membership/model/entry-factories.js'
import type { Effect, Input } from '../../membership/model/machine-io.js'
import type { Message } from '../../membership/model/messages.js'
import type { Delta, Digest } from '../../membership/model/model.js'
import { PACE } from '../../membership/model/pacing.js'
import { SIZE_THRESHOLDS } from '../../membership/model/size-thresholds.js'
import { VotingMembers } from '../../membership/quorum/voting-members.js'
import { ReplicatedState } from '../../membership/state/replicated-state.js'

export interface Actor {
  readonly self: UniqueAddress
  readonly machine: Machine
  readonly roles: readonly string[]
  /** Its settings make it announce quorum steps. */
  readonly announces?: boolean
}

/** The session number of scripted links. Network links have higher numbers. */
const SESSION = 0

export class ScriptedFormation {
  /** The members that each node asked to monitor. */
  private readonly watches = new Map<Uid, Map<Uid, Address>>()

  /** Needs at least two actors. The first has the lowest address and is the first seed. */
  constructor(
    private readonly actors: readonly Actor[],
    private nowMs: number,
  ) {
    const [founder, ...others] = actors as [Actor, ...Actor[]]
    this.handle(founder, { type: 'join' }, ...others.map(({ self }) => linkUp(self)))
    for (const { self } of others) this.deliver(self, founder, { type: 'initJoinNack', reason: 'notJoined' })
    for (const actor of others) this.deliver(actor.self, founder, joinOf(actor))
    this.advanceTime(actors.length * PACE.gatherMs)
    this.acknowledgeEpoch(founder, others)
    const state = this.stateOf(founder)
    this.handle(founder, ...others.map(({ self }) => linkDown(self)))
    for (const actor of others) this.welcome(actor, founder, state)
  }

  /** The time at which the script ended. No machine may be called with an earlier time. */
  get endMs(): number {
    return this.nowMs
  }

  /** The members to monitor. The caller passes them to the transport, which the script bypasses. */
  watchesOf(uid: Uid): ReadonlyMap<Uid, Address> {
    return this.watches.get(uid) ?? new Map()
  }

  private welcome(actor: Actor, founder: Actor, state: Delta): void {
    const { uid } = actor.self
    this.handle(actor, { type: 'join' }, linkUp(founder.self))
    this.deliver(founder.self, actor, { type: 'initJoinAck' })
    // The welcome must not contain entries that the joiner has yet to write.
    const presences = state.presences.filter((entry) => entry.uid !== uid)
    const vector = state.vector.filter(([origin]) => origin !== uid)
    this.deliver(founder.self, actor, { type: 'welcome', state: { ...state, presences, vector } })
    this.handle(actor, linkDown(founder.self))
  }

  /** Acknowledges the founder's newest epoch on behalf of all other nodes. */
  private acknowledgeEpoch(founder: Actor, others: readonly Actor[]): void {
    const state = this.stateOf(founder)
    const own = state.presences.find(({ uid }) => uid === founder.self.uid)
    // In a node's presence entry, `cut` is the number of the newest epoch that it started.
    const number = own?.cut ?? 0
    const view = viewOf(state, founder)
    const [messenger] = others as [Actor, ...Actor[]]
    if (this.actors.length >= SIZE_THRESHOLDS.largeFromMembers) {
      const members = others.map(({ self }) => self.uid)
      this.deliver(messenger.self, founder, {
        type: 'report',
        number,
        leader: founder.self.uid,
        members,
        view,
      })
    } else this.deliver(messenger.self, founder, this.acksAsGossip(founder, others, number, view))
    this.advanceTime(this.actors.length * PACE.answerMs)
  }

  private acksAsGossip(founder: Actor, others: readonly Actor[], number: number, view: Digest): Message {
    const presence = {
      seq: 2,
      rollCall: 0,
      cut: 0,
      reportNumber: number,
      reportLeader: founder.self.uid,
      exitConfirmed: false,
      shuttingDown: false,
      floor: NO_UID,
      view,
    }
    const presences = others.map(({ self }) => ({ ...presence, uid: self.uid }))
    return { type: 'gossip', delta: { ...EMPTY_DELTA, presences } }
  }

  /** Obtains the founder's state from its answer to a repeated join request. */
  private stateOf(founder: Actor): Delta {
    const asker = this.actors[1] as Actor
    this.advanceTime(this.actors.length * PACE.welcomeAgainMs)
    this.deliver(asker.self, founder, joinOf(asker))
    const effects = this.advanceTime(PACE.gatherMs)
    for (const effect of effects)
      if (effect.type === 'send' && effect.message.type === 'welcome') return effect.message.state
    throw new Error('the scripted founder sent no welcome')
  }

  /** Advances time through the founder's deadlines, and returns its effects. */
  private advanceTime(ms: number): readonly Effect[] {
    const [founder] = this.actors as [Actor]
    const effects: Effect[] = []
    const endMs = this.nowMs + ms
    for (;;) {
      const atMs = founder.machine.nextDeadline()
      if (atMs === undefined || atMs > endMs) break
      this.nowMs = Math.max(this.nowMs, atMs)
      effects.push(...this.handle(founder, { type: 'deadline' }))
    }
    this.nowMs = endMs
    return effects
  }

  private deliver(from: UniqueAddress, to: Actor, message: Message): readonly Effect[] {
    return this.handle(to, { type: 'message', from: from.uid, session: SESSION, message })
  }

  private handle({ self, machine }: Actor, ...inputs: Input[]): readonly Effect[] {
    const effects = machine.handle(inputs, this.nowMs)
    const watches = this.watches.get(self.uid) ?? new Map<Uid, Address>()
    this.watches.set(self.uid, watches)
    for (const effect of effects) {
      if (effect.type === 'watch') watches.set(effect.uid, effect.address)
      else if (effect.type === 'unwatch') watches.delete(effect.uid)
    }
    return effects
  }
}

/** The view digest that a node with this state puts in its epoch acks. */
function viewOf(state: Delta, { announces }: Actor): Digest {
  const known = new ReplicatedState(NO_UID)
  known.merge(state, NO_UID)
  return new VotingMembers(known, manual(), announces ? 'quorum' : 'full').view()
}

function joinOf({ roles, announces }: Actor): Message {
  const request = { roles, appVersion: '', configuration: undefined, proof: undefined }
  return { type: 'join', request: announces ? { ...request, knowsQuorumSteps: true } : request }
}

function linkUp(peer: UniqueAddress): Input {
  return { type: 'linkUp', peer, session: SESSION }
}

function linkDown({ uid }: UniqueAddress): Input {
  return { type: 'linkDown', uid, session: SESSION }
}
