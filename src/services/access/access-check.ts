/**
 * Tells this member's own failure to reach an external store from an outage of that store (X1 in
 * docs/internals/rules.md). While its probes fail, it asks a few other members to probe too.
 */

import { isSkeinError } from '../../base/errors.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Member } from '../../membership/model/model.js'
import { reasonOf } from '../storage/faults.js'
import { ACCESS_LIMITS as LIMITS } from './limits.js'

export interface AccessPorts {
  /** An empty request. The response is the byte 1 if the member reaches the store. */
  readonly topic: string
  timeoutMs(): number
  /** Rejects if this member does not reach the store. */
  probe(signal: AbortSignal): Promise<unknown>
  /** Called after each check. `isNewFault`: it has set `ownFault`. */
  checked(isNewFault: boolean): void
}

export interface OwnFault {
  readonly reason: string
  /** A member that does not have the fault. */
  readonly witness: Member
  readonly sinceMs: number
}

export class AccessCheck {
  /** Set while this member cannot reach the store, and another one can. */
  ownFault: OwnFault | undefined
  /** Why the last probe has failed, if it did. */
  failure: string | undefined
  /** True if the store has worked for this process, so that its configuration is sound. */
  hasWorked = false
  #probing: Promise<boolean> | undefined
  /** True during a check, and the gap after it. */
  #isBusy = false
  #isDue = false
  #askedCount = 0
  #isClosed = false
  readonly #timers = new Set<{ cancel(): void }>()

  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly ports: AccessPorts,
  ) {
    runtime.cluster.handle(ports.topic, async () => Uint8Array.of(Number(await this.verify())))
    for (const type of ['memberWeaklyUp', 'memberUp'] as const)
      runtime.cluster.on(type, () => void (this.#isDue && this.suspect()))
    runtime.cluster.on('closed', () => {
      this.#isClosed = true
      for (const timer of this.#timers) timer.cancel()
    })
  }

  get gapMs(): number {
    return Math.max(LIMITS.gapMs, LIMITS.gapMsPerMember * this.runtime.cluster.state.members.length)
  }

  /** Probes the store, unless it is known to fail. A failure starts the checks. */
  async verify(): Promise<boolean> {
    if (this.failure === undefined && !(await this.#probe())) this.suspect()
    return this.failure === undefined
  }

  /** A request to the store has failed, or is slow. Checks repeat until a probe succeeds. */
  suspect(): void {
    // A node that is joining has nobody to ask.
    const { self, members } = this.runtime.cluster.state
    this.#isDue = this.#isBusy || members.length === 0 || self.status === 'joining'
    if (!this.#isDue && !this.#isClosed) void inCleanContext(() => this.#check())
  }

  /** Sets a timer that ends with the node. Returns a function that cancels it. */
  after(delayMs: number, task: () => void): () => void {
    if (this.#isClosed) return () => {}
    const timer = this.runtime.clock.schedule(delayMs, () => {
      this.#timers.delete(timer)
      task()
    })
    this.#timers.add(timer)
    return () => {
      this.#timers.delete(timer)
      timer.cancel()
    }
  }

  /** The own probe begins after the witness's, so that the end of an outage is no fault of this member. */
  async #check(): Promise<void> {
    this.#isBusy = true
    const witness = await this.#findWitness()
    await this.#probing
    if (!this.#isClosed) await this.#probe()
    if (this.#isClosed) return
    const { failure: reason, ownFault: last } = this
    const sinceMs = last?.sinceMs ?? this.runtime.clock.nowMs()
    this.ownFault = witness && reason !== undefined ? { reason, witness, sinceMs } : undefined
    this.after(this.gapMs, () => {
      this.#isBusy = false
      if (this.#isDue || this.failure !== undefined) this.suspect()
    })
    this.ports.checked(last === undefined && this.ownFault !== undefined)
  }

  /** Concurrent callers share one probe. It does not rely on the store to heed the signal. */
  #probe(): Promise<boolean> {
    this.#probing ??= new Promise<string | undefined>((resolve) => {
      const [control, timeoutMs] = [new AbortController(), this.ports.timeoutMs()]
      const cancel = this.after(timeoutMs, () => {
        resolve(`no response within ${timeoutMs} ms`)
        control.abort()
      })
      void this.#attempt(control.signal).then(resolve).finally(cancel)
    }).then((failure) => {
      this.#probing = undefined
      this.failure = failure?.slice(0, LIMITS.reasonCharactersMax)
      this.hasWorked ||= failure === undefined
      return failure === undefined
    })
    return this.#probing
  }

  /** Resolves with the reason if all attempts fail. A store that is known to fail gets only one. */
  async #attempt(signal: AbortSignal): Promise<string | undefined> {
    for (let left = this.failure === undefined ? LIMITS.probeAttempts : 1; ; left--) {
      const failure = await this.ports.probe(signal).then(() => undefined, reasonOf)
      if (failure === undefined || left === 1 || signal.aborted || this.#isClosed) return failure
    }
  }

  /** Asks the last witness, and the other members in turn. The oldest are the next coordinators, so they come first. */
  #findWitness(): Promise<Member | undefined> {
    const { self, members } = this.runtime.cluster.state
    const others = members
      .filter(
        ({ uid, status, reachability }) =>
          uid !== self.uid && status === 'up' && reachability === 'reachable',
      )
      .sort((a, b) => a.upNumber - b.upNumber)
    const asked = new Set(others.filter(({ uid }) => uid === this.ownFault?.witness.uid))
    if (this.failure === undefined) this.#askedCount = 0
    while (asked.size < Math.min(LIMITS.askedMax, others.length))
      asked.add(others[this.#askedCount++ % others.length] as Member)
    return new Promise((resolve) => {
      const responses = [...asked].map(async (member) => (await this.#hasAccess(member)) && resolve(member))
      void Promise.all(responses).then(() => resolve(undefined))
    })
  }

  async #hasAccess({ uid }: Member): Promise<boolean> {
    const timeoutMs = this.ports.timeoutMs() + LIMITS.responseMs
    try {
      return (await this.runtime.cluster.request({ uid }, this.ports.topic, '', { timeoutMs }))[0] === 1
    } catch (error) {
      // A member without such a store cannot tell. It counts only against what may be a bad new configuration.
      return !this.hasWorked && isSkeinError(error) && error.code === 'ERR_SKEIN_NO_HANDLER'
    }
  }
}

export function ownFaultText(store: string, { reason, witness }: OwnFault, consequence: string): string {
  return `this node cannot reach ${store}, unlike ${witness.nodeId}: ${reason}. ${consequence}. Check its credentials and its network`
}
