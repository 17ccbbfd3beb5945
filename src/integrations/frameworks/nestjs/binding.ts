/**
 * Manages the handlers and listeners that a NestJS server or client has on its node. It can reopen after
 * closing.
 */

import { SkeinError } from '../../../base/errors.js'
import { systemClock } from '../../../base/time/clock.js'
import { waitAtMost } from '../../../base/time/delays.js'
import type { EventOf, ShellEventType } from '../../../cluster/events/events.js'
import type { Cluster } from '../../../node/skein-node.js'
import type { ClusterSource } from '../cluster-option.js'

/** The status is `reconnecting` while a downed node rejoins. */
export type TransportStatus = 'connected' | 'reconnecting' | 'disconnected'

export type ClusterEvents = { [T in ShellEventType]: (event: EventOf<T>) => void }

type Listening = readonly [ShellEventType, (event: never) => void]

export class NodeBinding {
  readonly #source: ClusterSource
  readonly #onStatus: (status: TransportStatus) => void
  readonly #listeners: Listening[]
  #cluster: Cluster | undefined
  #opening: Promise<Cluster> | undefined
  /** The cleanup functions, or undefined while closed. */
  #cleanups: (() => void)[] | undefined

  constructor(source: ClusterSource, onStatus: (status: TransportStatus) => void) {
    this.#source = source
    this.#onStatus = onStatus
    this.#listeners = [
      ['rejoining', () => onStatus('reconnecting')],
      ['rejoined', () => onStatus('connected')],
      ['closed', () => onStatus('disconnected')],
    ]
  }

  get cluster(): Cluster {
    if (this.#cluster !== undefined) return this.#cluster
    throw new SkeinError(
      'ERR_SKEIN_CLOSED',
      'the transport has no node yet: await listen() or connect() first',
    )
  }

  /**
   * Waits for the node and calls `register`, which returns its cleanup functions. Does nothing if already
   * open.
   */
  open(register: (cluster: Cluster) => (() => void)[]): Promise<Cluster> {
    if (this.#opening !== undefined) return this.#opening
    const opening: Promise<Cluster> = Promise.resolve(this.#source).then((cluster) => {
      if (this.#opening !== opening)
        throw new SkeinError('ERR_SKEIN_CLOSED', 'the transport was closed before its node had joined')
      this.#cluster = cluster
      this.#cleanups = [...register(cluster), ...this.#listeners.map((listening) => this.#listen(listening))]
      this.#onStatus('connected')
      return cluster
    })
    this.#opening = opening
    opening.catch(() => {
      if (this.#opening === opening) this.#opening = undefined
    })
    return opening
  }

  on(...listening: Listening): void {
    this.#listeners.push(listening)
    this.#cleanups?.push(this.#listen(listening))
  }

  close(): void {
    const cleanups = this.#cleanups
    this.#opening = undefined
    this.#cleanups = undefined
    if (cleanups === undefined) return
    for (const end of cleanups) end()
    this.#onStatus('disconnected')
  }

  #listen([type, listener]: Listening): () => void {
    return this.cluster.on(type, listener as () => void, {})
  }
}

/** Resolves when `work` has settled or `graceMs` has passed. */
export async function withinGrace(work: PromiseLike<unknown>, graceMs: number): Promise<void> {
  await waitAtMost(Promise.allSettled([work]), systemClock, graceMs)
}
