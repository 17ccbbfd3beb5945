/** Runs real coordinators and membership machines in virtual time. Discovery and HTTP are simulated. */

import type { Address, UniqueAddress } from '../../../src/base/address.js'
import { formatAddress } from '../../../src/base/address.js'
import type { Timer, VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { type ContactAnswer, memberContact } from '../../../src/discovery/bootstrap/contact.js'
import { Coordinator, type CoordinatorSettings } from '../../../src/discovery/bootstrap/coordinator.js'
import type { BootstrapEffect, BootstrapInput } from '../../../src/discovery/bootstrap/coordinator-io.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import type { LastMember } from '../../../src/membership/model/settings.js'
import { uidOf } from '../../support/members.js'

export interface NodePlan {
  readonly startMs: number
  readonly lastMembers?: readonly LastMember[]
}

interface Node {
  readonly self: UniqueAddress
  readonly contactPoint: Address
  readonly coordinator: Coordinator
  /** Contact points to which it holds a connection. */
  readonly open: Set<string>
  process?: SimNode
  timer: Timer | undefined
}

export interface WorldOptions {
  readonly settings: Partial<CoordinatorSettings> & Pick<CoordinatorSettings, 'requiredContactPoints'>
  readonly random: () => number
  /** The node numbers that discovery returns to a node, or undefined if the lookup fails. */
  readonly discover: (node: number, nowMs: number) => readonly number[] | undefined
  /** Default 1. */
  readonly latencyMs?: number
  /** The one-way delay of probes. Default `latencyMs`. */
  readonly probeLatencyMs?: number
}

export const DEFAULTS = {
  cluster: 'w',
  contactAllPoints: true,
  newClusterEnabled: true,
  stableMarginMs: 5000,
  probeIntervalMs: 1000,
  probeTimeoutMs: 3000,
  lookupIntervalMs: 1000,
  timeoutMs: 0,
} as const

export class World {
  readonly sim: Simulation
  readonly clock: VirtualClock
  readonly nodes: Node[] = []
  questions = 0
  readonly #options: WorldOptions

  constructor(plans: readonly NodePlan[], options: WorldOptions) {
    this.#options = options
    const { requiredContactPoints } = options.settings
    const latency = { minMs: 0.1, maxMs: options.latencyMs ?? 1 }
    this.sim = new Simulation({
      seed: 1,
      watched: false,
      latency,
      settings: { cluster: 'w', seeds: [], requiredContactPoints },
    })
    this.clock = this.sim.clock
    for (const [number, { startMs, lastMembers = [] }] of plans.entries()) {
      const self = {
        uid: uidOf(number + 1),
        nodeId: `n${number}`,
        address: { host: `10.0.0.${number}`, port: 7355 },
      }
      const remembered = lastMembers.flatMap(({ nodeId, isFormer }) => (isFormer ? [] : nodeId))
      const settings = { ...DEFAULTS, remembered, ...options.settings, self, random: options.random }
      this.nodes.push({
        self,
        contactPoint: pointOf(number),
        coordinator: new Coordinator(settings),
        open: new Set(),
        timer: undefined,
      })
      this.clock.schedule(startMs, () => {
        this.#node(number).process = this.sim.start({ ...self, ...self.address, settings: { lastMembers } })
        this.#handle(number, [])
      })
    }
  }

  get nowMs(): number {
    return this.clock.nowMs()
  }

  founders(): readonly number[] {
    return this.nodes.flatMap(
      ({ process }, number) => process?.eventsOf('clusterFounded').map(() => number) ?? [],
    )
  }

  get isWhole(): boolean {
    return this.nodes.every(({ process }) => process?.state.members.length === this.nodes.length)
  }

  #node(number: number): Node {
    return this.nodes[number] as Node
  }

  #handle(number: number, inputs: readonly BootstrapInput[]): void {
    const { coordinator } = this.#node(number)
    for (const effect of coordinator.handle(inputs, this.nowMs)) this.#apply(number, effect)
    const node = this.#node(number)
    const deadline = coordinator.nextDeadline()
    node.timer?.cancel()
    node.timer =
      deadline === undefined
        ? undefined
        : this.clock.schedule(deadline - this.nowMs, () => this.#handle(number, []))
  }

  #apply(number: number, effect: BootstrapEffect): void {
    const node = this.#node(number)
    const latencyMs = this.#options.latencyMs ?? 1
    if (effect.type === 'lookUp') {
      const found = this.#options.discover(number, this.nowMs)
      const input: BootstrapInput =
        found === undefined
          ? { type: 'lookupFailed', fault: 'no word' }
          : { type: 'found', contactPoints: found.map(pointOf) }
      this.clock.schedule(latencyMs, () => this.#handle(number, [input]))
    } else if (effect.type === 'ask') this.#ask(number, effect.contactPoint)
    else if (effect.type === 'disconnect') node.open.delete(formatAddress(effect.contactPoint))
    else if (effect.type === 'discovered')
      this.sim.command(node.process!, { type: 'join', discovered: effect.discovered })
    else if (effect.type === 'decided') this.sim.command(node.process!, { type: 'join', seeds: effect.seeds })
  }

  #ask(from: number, contactPoint: Address): void {
    this.questions += 1
    const to = Number(contactPoint.host.split('.')[3])
    const asker = this.#node(from)
    const target = this.#node(to)
    const latencyMs = this.#options.probeLatencyMs ?? this.#options.latencyMs ?? 1
    if (target.process === undefined) {
      this.clock.schedule(latencyMs, () => this.#silent(from, contactPoint, 'refused'))
      return
    }
    asker.open.add(formatAddress(contactPoint))
    const by = {
      uid: asker.self.uid,
      contactPoint: formatAddress(asker.contactPoint),
      isMember: false,
    }
    this.clock.schedule(latencyMs, () => {
      this.#handle(to, [{ type: 'asked', by }])
      const answer = this.#answer(to)
      this.clock.schedule(latencyMs, () => this.#handle(from, [{ type: 'answered', contactPoint, answer }]))
    })
  }

  #silent(from: number, contactPoint: Address, fault: string): void {
    this.#node(from).open.delete(formatAddress(contactPoint))
    this.#handle(from, [{ type: 'silent', contactPoint, fault }])
  }

  #answer(number: number): ContactAnswer {
    const { coordinator, process } = this.#node(number)
    return memberContact(process!.state) ?? coordinator.answer()
  }
}

function pointOf(number: number): Address {
  return { host: `10.0.0.${number}`, port: 7626 }
}
