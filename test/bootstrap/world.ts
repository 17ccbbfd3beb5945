/** Nodes that bootstrap in virtual time: the real coordinators, with a network and discoveries that a test can spoil. */

import type { ContactAnswer } from '../../src/bootstrap/contact.js'
import { Coordinator, type CoordinatorSettings } from '../../src/bootstrap/coordinator.js'
import type { BootstrapEffect, BootstrapInput } from '../../src/bootstrap/coordinator-io.js'
import type { Address, UniqueAddress } from '../../src/core/model/address.js'
import { compareAddress, formatAddress } from '../../src/core/model/address.js'
import { type Timer, VirtualClock } from '../../src/time/virtual-clock.js'

export interface NodePlan {
  readonly startMs: number
}

interface Node {
  readonly self: UniqueAddress
  readonly contactPoint: Address
  readonly coordinator: Coordinator
  /** Number of the node that founded its cluster. */
  cluster: number | undefined
  memberSinceMs: number | undefined
  /** Contact points to which it holds a connection. */
  readonly open: Set<string>
  isUp: boolean
  gaveUp: boolean
  timer: Timer | undefined
}

export interface WorldOptions {
  readonly settings: Partial<CoordinatorSettings> & Pick<CoordinatorSettings, 'requiredContactPoints'>
  readonly random: () => number
  /** What discovery tells a node, by number; undefined when the lookup fails. */
  readonly discover: (node: number, nowMs: number) => readonly number[] | undefined
  /** Whether a question gets its answer. Default: always. */
  readonly reaches?: (from: number, to: number, nowMs: number) => boolean
  /** Default 1. */
  readonly latencyMs?: number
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
  readonly clock = new VirtualClock()
  readonly nodes: Node[] = []
  questions = 0
  readonly #options: WorldOptions

  constructor(plans: readonly NodePlan[], options: WorldOptions) {
    this.#options = options
    for (const [number, { startMs }] of plans.entries()) {
      const self = {
        uid: (number + 1).toString(16).padStart(16, '0'),
        nodeId: `n${number}`,
        address: { host: `10.0.0.${number}`, port: 7355 },
      }
      const settings = { ...DEFAULTS, ...options.settings, self, random: options.random }
      this.nodes.push({
        self,
        contactPoint: pointOf(number),
        coordinator: new Coordinator(settings),
        cluster: undefined,
        memberSinceMs: undefined,
        open: new Set(),
        isUp: false,
        gaveUp: false,
        timer: undefined,
      })
      this.clock.schedule(startMs, () => {
        this.#node(number).isUp = true
        this.#handle(number, [])
      })
    }
  }

  get nowMs(): number {
    return this.clock.nowMs()
  }

  founders(): readonly number[] {
    return [...new Set(this.nodes.flatMap(({ cluster }) => cluster ?? []))]
  }

  get isWhole(): boolean {
    return this.nodes.every(({ cluster }) => cluster !== undefined)
  }

  tell(number: number, input: BootstrapInput): void {
    this.#handle(number, [input])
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
    else if (effect.type === 'hangUp') node.open.delete(formatAddress(effect.contactPoint))
    else if (effect.type === 'gaveUp') node.gaveUp = true
    else if (effect.type === 'decided') this.#decided(number, effect.decision, effect.seeds)
  }

  #decided(number: number, decision: 'found' | 'join', seeds: readonly Address[]): void {
    if (decision === 'found') {
      this.#enter(number, number)
      this.clock.schedule(0, () => this.#handle(number, [{ type: 'founded' }]))
      return
    }
    const seed = this.nodes.find(({ self }) => compareAddress(self.address, seeds[0] as Address) === 0)
    this.clock.schedule(1, () => this.#enter(number, seed?.cluster as number))
  }

  #enter(number: number, cluster: number): void {
    const node = this.#node(number)
    node.cluster = cluster
    node.memberSinceMs = this.nowMs
  }

  #ask(from: number, contactPoint: Address): void {
    this.questions += 1
    const to = Number(contactPoint.host.split('.')[3])
    const asker = this.#node(from)
    const target = this.#node(to)
    const { latencyMs = 1, reaches = () => true } = this.#options
    if (!target.isUp) {
      this.clock.schedule(latencyMs, () => this.#silent(from, contactPoint, 'refused'))
      return
    }
    if (!reaches(from, to, this.nowMs)) {
      const { probeTimeoutMs = DEFAULTS.probeTimeoutMs } = this.#options.settings
      this.clock.schedule(probeTimeoutMs, () => this.#silent(from, contactPoint, 'timeout'))
      return
    }
    asker.open.add(formatAddress(contactPoint))
    const by = {
      uid: asker.self.uid,
      contactPoint: formatAddress(asker.contactPoint),
      isMember: asker.cluster !== undefined,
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
    const { coordinator, cluster, self } = this.#node(number)
    if (cluster === undefined) return coordinator.answer(this.nowMs)
    return {
      cluster: 'w',
      ...self,
      members: [self.address],
      mayFound: false,
      founder: undefined,
    }
  }
}

function pointOf(number: number): Address {
  return { host: `10.0.0.${number}`, port: 7626 }
}
