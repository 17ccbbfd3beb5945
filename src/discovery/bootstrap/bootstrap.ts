/**
 * Finds the cluster of a node that uses discovery instead of seeds. The `Coordinator` decides without I/O.
 * This class runs its timer, its discovery lookups and its HTTP probes of contact points (the management
 * servers that discovery lists), and reports its results through the callbacks of `BootstrapParts`.
 */
import { type Address, formatAddress, type UniqueAddress } from '../../base/address.js'
import { errorText, SkeinError } from '../../base/errors.js'
import { OneTimer, type ShellClock } from '../../base/time/clock.js'
import type { Discovered } from '../../membership/model/model.js'
import { askerText, type ContactAnswer, readAsker } from './contact.js'
import { ContactClient, Rejection } from './contact-client.js'
import { Coordinator } from './coordinator.js'
import type { BootstrapEffect, BootstrapInput } from './coordinator-io.js'
import type { Credentials } from './credentials.js'
import { BOOTSTRAP_LIMITS } from './limits.js'
import { lookUpInTime } from './lookup.js'
import type { ResolvedBootstrapOptions } from './options.js'
import { type Waiting, waitingText } from './waiting.js'

/** Why a node that uses discovery has not joined yet. */
export interface BootstrapExplanation {
  readonly waitsFor: Waiting['for'] | 'agreement' | 'nothing'
  readonly why: string
  readonly discovery: string
  readonly contactPoints: readonly {
    readonly address: string
    /** The node that answers at this address, if any. */
    readonly nodeId: string | null
    /** Why there is no answer. */
    readonly fault: string | null
  }[]
}

/** What a node needs to probe contact points, during and after its bootstrap. */
export interface ProbeParts {
  readonly self: UniqueAddress
  /** This node's own contact point. Its port is the default for discovered hosts. */
  readonly contactPoint: Address
  readonly credentials?: Credentials
  readonly clock: ShellClock
  readonly random: () => number
}

export interface BootstrapParts extends ProbeParts {
  readonly cluster: string
  /** The nodeIds of the members of this node's last cluster. */
  readonly remembered?: readonly string[]
  readonly discovered: (discovered: Discovered) => void
  readonly waits: (waiting: Waiting) => void
  readonly decided: (decision: 'found' | 'join', seeds: readonly Address[]) => void
  readonly gaveUp: (error: SkeinError) => void
}

export class Bootstrap {
  readonly #options: ResolvedBootstrapOptions
  readonly #parts: BootstrapParts
  readonly #coordinator: Coordinator
  readonly #client: ContactClient
  readonly #timer: OneTimer
  readonly #ended = new AbortController()
  #unwatch: (() => void) | undefined

  constructor(options: ResolvedBootstrapOptions, parts: BootstrapParts) {
    const { cluster, self, random, clock, remembered = [] } = parts
    this.#options = options
    this.#parts = parts
    this.#coordinator = new Coordinator({ ...options, cluster, self, random, remembered })
    this.#client = new ContactClient(options.probeTimeoutMs, parts.credentials)
    this.#timer = new OneTimer(clock, () => this.#handle())
  }

  start(): void {
    this.#unwatch = this.#options.discovery.watch?.(() => this.#handle({ type: 'discoveryChanged' }))
    this.#handle()
  }

  /** This node's answer to a probe while it is no member. */
  answer(): ContactAnswer {
    return this.#coordinator.answer()
  }

  /** Another node has probed this one. `from` is its self-description. */
  asked(from: string | undefined): void {
    this.#handle({ type: 'asked', by: readAsker(from) })
  }

  /** Ends the search with these seeds; the own address means founding. False if it has ended already. */
  join(seeds: readonly Address[]): boolean {
    if (this.#coordinator.waiting === undefined) return false
    this.#handle({ type: 'seedsGiven', seeds })
    return true
  }

  explain(): BootstrapExplanation {
    const { waiting } = this.#coordinator
    return {
      waitsFor: waiting?.for ?? 'nothing',
      why: waiting === undefined ? 'the bootstrap is over' : waitingText(waiting),
      discovery: this.#options.discovery.name,
      contactPoints: this.#coordinator.contactPoints().map(({ address, answer, fault }) => ({
        address: formatAddress(address),
        nodeId: answer?.nodeId ?? null,
        fault: answer === undefined ? fault : null,
      })),
    }
  }

  /** Cancels pending lookups and probes. Idempotent. */
  stop(): void {
    if (this.#ended.signal.aborted) return
    this.#ended.abort()
    this.#unwatch?.()
    this.#timer.arm(undefined)
    this.#client.close()
  }

  #handle(...inputs: readonly BootstrapInput[]): void {
    if (this.#ended.signal.aborted) return
    const effects = this.#coordinator.handle(inputs, this.#parts.clock.nowMs())
    // An effect can make the membership machine form a cluster, which stops this bootstrap.
    for (const effect of effects) if (!this.#ended.signal.aborted) this.#apply(effect)
    if (!this.#ended.signal.aborted) this.#timer.arm(this.#coordinator.nextDeadline())
  }

  #apply(effect: BootstrapEffect): void {
    switch (effect.type) {
      case 'lookUp':
        void this.#lookUp()
        return
      case 'ask':
        void this.#probe(effect.contactPoint)
        return
      case 'disconnect':
        return this.#client.disconnect(effect.contactPoint)
      case 'waits':
        return this.#parts.waits(effect.waiting)
      case 'decided':
        return this.#parts.decided(effect.decision, effect.seeds)
      case 'discovered':
        return this.#parts.discovered(effect.discovered)
      case 'gaveUp':
        return this.#parts.gaveUp(this.#timeoutError(effect.waiting))
      case 'over':
        return this.stop()
    }
  }

  async #lookUp(): Promise<void> {
    const { discovery } = this.#options
    try {
      const found = await lookUpInTime(discovery, this.#ended.signal)
      const { contactPointsMax } = BOOTSTRAP_LIMITS
      if (found.length > contactPointsMax)
        throw new Error(`it names ${found.length} contact points; the limit is ${contactPointsMax}`)
      const { port } = this.#parts.contactPoint
      this.#handle({
        type: 'found',
        contactPoints: found.map((point) => ({ host: point.host, port: point.port ?? port })),
      })
    } catch (error) {
      this.#handle({ type: 'lookupFailed', fault: errorText(error) })
    }
  }

  async #probe(contactPoint: Address): Promise<void> {
    const asker = askerText({
      contactPoint: formatAddress(this.#parts.contactPoint),
      uid: this.#parts.self.uid,
      isMember: false,
    })
    try {
      const answer = await this.#client.ask(contactPoint, asker)
      this.#handle({ type: 'answered', contactPoint, answer })
    } catch (error) {
      this.#handle({
        type: 'silent',
        contactPoint,
        fault: errorText(error),
        isRejected: error instanceof Rejection,
      })
    }
  }

  #timeoutError(waiting: Waiting): SkeinError {
    return new SkeinError(
      'ERR_SKEIN_BOOTSTRAP_TIMEOUT',
      `node ${this.#parts.self.nodeId} found no cluster and founded none within ${this.#options.timeoutMs} ms: ${waitingText(waiting)}. It is closed; fix the cause and restart it`,
      { retryable: true },
    )
  }
}
