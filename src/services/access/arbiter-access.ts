/**
 * Makes a member without its arbiter decline the coordinator's role (X2 in docs/internals/rules.md). It says so
 * in the directory, so that all members come to the same choice.
 */

import type { Uid } from '../../base/address.js'
import { contextNeutral } from '../../base/platform/async-context.js'
import type { Arbiter } from '../../cluster/lease/arbiter.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { ArbiterObserver } from '../authority/arbiter-client.js'
import type { ArbiterResult } from '../authority/protocol/machine-io.js'
import { arbiterTimeoutMs, renewalMs } from '../authority/protocol/timing.js'
import type { Directory } from '../directory/directory.js'
import { AccessCheck, ownFaultText } from './access-check.js'
import { ACCESS_LIMITS as LIMITS } from './limits.js'

/** The key ends with the member's nodeId, and the value is its uid. */
const PREFIX = 'no-arbiter/'

/** A write follows a failed one only after a read has succeeded. So this many show that only writes fail. */
const FAILED_WRITES = 2

export interface ArbiterAccessParts {
  readonly runtime: ServiceRuntime
  readonly directory: Directory
  readonly arbiter: Arbiter
  leaseMs(): number
}

export class ArbiterAccess implements ArbiterObserver {
  readonly #check: AccessCheck
  #failedWrites = 0
  /** Set while this node declines because of its writes. */
  #cancelWriteFault: (() => void) | undefined

  constructor(private readonly parts: ArbiterAccessParts) {
    const { runtime, directory, arbiter } = parts
    const { cluster } = runtime
    this.#check = new AccessCheck(runtime, {
      topic: 'skein:access:arbiter',
      timeoutMs: () => arbiterTimeoutMs(parts.leaseMs()),
      probe: async (signal) => arbiter.read(signal),
      checked: (isNewFault) => {
        this.#announce()
        if (isNewFault) this.#report(`${this.fault}`)
      },
    })
    cluster.on('memberRemoved', ({ member: { nodeId, uid } }) => {
      if (directory.get(PREFIX + nodeId)?.value === uid && cluster.state.leader?.uid === cluster.self.uid)
        this.#write(nodeId, undefined)
    })
  }

  /** Why this node is not ready, if only some members lack the arbiter. */
  get fault(): string | undefined {
    const { ownFault } = this.#check
    const store = `the arbiter (${this.parts.arbiter.description})`
    return ownFault && ownFaultText(store, ownFault, 'It cannot be the coordinator')
  }

  start(onDeclining: (uids: ReadonlySet<Uid>) => void): void {
    const { directory } = this.parts
    const tell = () => onDeclining(new Set(directory.list(PREFIX).map(({ value }) => value as Uid)))
    directory.onChange(contextNeutral(({ key }) => key.startsWith(PREFIX) && tell()))
    tell()
    this.#probeRegularly()
  }

  observe(operation: 'read' | 'write', result: Promise<ArbiterResult>): void {
    // Liveness: the role must pass before the leases end, so the check does not wait for the timeout.
    const cancel = this.#check.after(renewalMs(this.parts.leaseMs()), () => this.#check.suspect())
    void result.then((outcome) => {
      cancel()
      if (outcome.type === 'failed') this.#check.suspect()
      if (operation === 'read') return
      if (outcome.type === 'failed') this.#onFailedWrite(outcome.detail)
      else this.#failedWrites = 0
    })
  }

  #probeRegularly(): void {
    void this.#check.verify()
    this.#check.after(LIMITS.arbiterGaps * this.#check.gapMs, () => this.#probeRegularly())
  }

  /** Only a coordinator may write, so no probe shows the end of this fault. The node declines for one lease. */
  #onFailedWrite(detail: string): void {
    if (++this.#failedWrites < FAILED_WRITES) return
    if (this.#failedWrites === FAILED_WRITES)
      this.#report(
        `this node can read the arbiter but not write it, so it cannot be the coordinator: ${detail}. Check its permissions`,
      )
    this.#cancelWriteFault?.()
    this.#cancelWriteFault = this.#check.after(this.parts.leaseMs(), () => {
      this.#cancelWriteFault = undefined
      this.#announce()
    })
    this.#announce()
  }

  #announce(): void {
    const { runtime, directory } = this.parts
    const { nodeId, uid } = runtime.cluster.self
    const hasFault = this.#check.ownFault !== undefined || this.#cancelWriteFault !== undefined
    const value = hasFault ? uid : undefined
    if (directory.get(PREFIX + nodeId)?.value !== value) this.#write(nodeId, value)
  }

  #write(nodeId: string, uid: Uid | undefined): void {
    const { runtime, directory } = this.parts
    try {
      if (uid === undefined) directory.remove(PREFIX + nodeId)
      else directory.put(PREFIX + nodeId, uid)
    } catch (err) {
      runtime.logger.warn({ err }, `the directory did not record whether ${nodeId} reaches the arbiter`)
    }
  }

  #report(fault: string): void {
    this.parts.runtime.publish({ type: 'storageFault', path: 'arbiter', fault, setAside: undefined })
  }
}
