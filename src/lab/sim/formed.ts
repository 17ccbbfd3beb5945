/**
 * A cluster that has formed already, for runs too large to let it form first. The production machines play it through among
 * themselves, without a network: the first founds the cluster and admits the others, whose lines are read from a script; then each of
 * them joins, and is given what came of it. What they then say of themselves is what the script has said, so that all know the
 * same from the first moment, and no links are open yet.
 */

import { manual } from '../../core/downing/strategies/manual.js'
import type { Machine } from '../../core/machine.js'
import { type Address, NO_UID, type Uid, type UniqueAddress } from '../../core/model/address.js'
import type { Effect, Input } from '../../core/model/machine-io.js'
import type { Delta, Digest, Message } from '../../core/model/model.js'
import { LARGE_FROM_MEMBERS, PACE } from '../../core/model/pacing.js'
import { Agreement } from '../../core/quorum/voting-members.js'
import { ReplicatedState } from '../../core/state/replicated-state.js'

export interface Actor {
  readonly self: UniqueAddress
  readonly machine: Machine
  readonly roles: readonly string[]
}

/** The links of the play; those of the network have higher numbers. */
const SESSION = 0
const NOTHING: Delta = { members: [], rows: [], presences: [], metadata: [], broadcasts: [], vector: [] }

export class PlayedFormation {
  private nowMs: number
  /** Whom each of them wants to watch. */
  private readonly watches = new Map<Uid, Map<Uid, Address>>()

  /** At least two actors; the first one's address is the lowest and the first of the seeds. Begins at `nowMs`, of all clocks. */
  constructor(
    private readonly actors: readonly Actor[],
    nowMs: number,
  ) {
    this.nowMs = nowMs
    const [founder, ...others] = actors as [Actor, ...Actor[]]
    this.tell(founder, { type: 'join' }, ...others.map(({ self }) => linkUp(self)))
    // It has them say once more that they agree.
    for (const { self } of [...others, ...others])
      this.say(self, founder, { type: 'initJoinNack', reason: 'notJoined' })
    for (const { self, roles } of others) this.say(self, founder, joinOf(roles))
    this.pass(actors.length * PACE.gatherMs)
    this.report(founder, others)
    const state = this.stateOf(founder)
    this.tell(founder, ...others.map(({ self }) => linkDown(self)))
    for (const actor of others) this.enter(actor, founder, state)
  }

  /** When it is over: no machine may be asked anything before. */
  get endMs(): number {
    return this.nowMs
  }

  /** Whom this member wants to watch, which the play could not do for it. */
  watchesOf(uid: Uid): ReadonlyMap<Uid, Address> {
    return this.watches.get(uid) ?? new Map()
  }

  private enter(actor: Actor, founder: Actor, state: Delta): void {
    const { uid } = actor.self
    this.tell(actor, { type: 'join' }, linkUp(founder.self))
    this.say(founder.self, actor, { type: 'initJoinAck' })
    // Nobody else can know what it has yet to say.
    const presences = state.presences.filter((entry) => entry.uid !== uid)
    const vector = state.vector.filter(([origin]) => origin !== uid)
    this.say(founder.self, actor, { type: 'welcome', state: { ...state, presences, vector } })
    this.tell(actor, linkDown(founder.self))
  }

  /** Everybody reports the founder's newest epoch, which they are told of when they are let in. */
  private report(founder: Actor, others: readonly Actor[]): void {
    const state = this.stateOf(founder)
    const own = state.presences.find(({ uid }) => uid === founder.self.uid)
    const number = own?.cut ?? 0
    const view = viewOf(state)
    const [messenger] = others as [Actor, ...Actor[]]
    if (this.actors.length >= LARGE_FROM_MEMBERS) {
      const members = others.map(({ self }) => self.uid)
      this.say(messenger.self, founder, { type: 'report', number, leader: founder.self.uid, members, view })
    } else this.say(messenger.self, founder, this.reportsByGossip(founder, others, number, view))
    this.pass(this.actors.length * PACE.answerMs)
  }

  private reportsByGossip(founder: Actor, others: readonly Actor[], number: number, view: Digest): Message {
    const said = {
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
    const presences = others.map(({ self }) => ({ ...said, uid: self.uid }))
    return { type: 'gossip', delta: { ...NOTHING, presences } }
  }

  /** What the founder tells whoever asks for admission again. */
  private stateOf(founder: Actor): Delta {
    const { self, roles } = this.actors[1] as Actor
    this.pass(this.actors.length * PACE.welcomeAgainMs)
    this.say(self, founder, joinOf(roles))
    const effects = this.pass(PACE.gatherMs)
    for (const effect of effects)
      if (effect.type === 'send' && effect.message.type === 'welcome') return effect.message.state
    throw new Error('the founder of a cluster admits nobody')
  }

  /** Lets time go by at all deadlines of the founder. The result is what it does meanwhile. */
  private pass(ms: number): readonly Effect[] {
    const [founder] = this.actors as [Actor]
    const effects: Effect[] = []
    const endMs = this.nowMs + ms
    for (;;) {
      const atMs = founder.machine.nextDeadline()
      if (atMs === undefined || atMs > endMs) break
      this.nowMs = Math.max(this.nowMs, atMs)
      effects.push(...this.tell(founder, { type: 'deadline' }))
    }
    this.nowMs = endMs
    return effects
  }

  private say(from: UniqueAddress, to: Actor, message: Message): readonly Effect[] {
    return this.tell(to, { type: 'message', from: from.uid, session: SESSION, message })
  }

  private tell({ self, machine }: Actor, ...inputs: Input[]): readonly Effect[] {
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

/** In which whoever knows this reports. */
function viewOf(state: Delta): Digest {
  const known = new ReplicatedState(NO_UID)
  known.merge(state, NO_UID)
  return new Agreement(known, manual()).view()
}

function joinOf(roles: readonly string[]): Message {
  return { type: 'join', request: { roles, appVersion: '', configuration: undefined, proof: undefined } }
}

function linkUp(peer: UniqueAddress): Input {
  return { type: 'linkUp', peer, session: SESSION }
}

function linkDown({ uid }: UniqueAddress): Input {
  return { type: 'linkDown', uid, session: SESSION }
}
