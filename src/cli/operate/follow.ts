/** Follows a node: reads its events in batches, and polls its state, because some changes emit no event. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Closed, ShellEventType } from '../../cluster/events/events.js'
import type { ClusterState } from '../../membership/model/model.js'
import type { AgentClient } from './agent-client.js'
import { NOT_JOINED, type OperatorError } from './operator-error.js'

/** Events within this window form one batch. */
const BATCH_WINDOW_MS = 100
/** The code with which a node ends the stream of a subscriber that has fallen behind. */
const TOO_SLOW = 1013

/** As `skein agent --json` prints it. `at`: milliseconds since 1970, by the clock of the node. */
export type EventJson = { readonly at: number; readonly type: ShellEventType } & Readonly<
  Record<string, unknown>
>

export interface Watched {
  /** Present in the first item, and whenever the state has changed. */
  readonly state?: ClusterState | undefined
  readonly events: readonly EventJson[]
  /** The reader was too slow, and has missed some events. */
  readonly hasGap?: boolean
  /** The close reason, in the last item. A killed node sends none. */
  readonly closed?: Closed
}

export const GAP_TEXT = 'some events were missed'

/** Yields the current state, then changes and events until the node stops. Rejects if `signal` aborts. */
export async function* follow(client: AgentClient, signal?: AbortSignal): AsyncGenerator<Watched, void> {
  // Unlike a subscription, this request fails while the node rejoins. Its errors are also more specific.
  await client.state(undefined, signal)
  const stream = new EventStream(client, signal)
  let answeredMs = performance.now()
  let shown = ''
  try {
    for (;;) {
      const batch = await stream.next(client.polling.everyMs)
      const closed = batch?.events.find(({ type }) => type === 'closed') as Closed | undefined
      if (closed !== undefined) return yield { ...batch!, closed }
      signal?.throwIfAborted()
      if (batch === undefined) return
      const state = batch.state ?? (await poll(client, answeredMs, signal))
      if (state !== undefined) answeredMs = performance.now()
      const text = state === undefined ? shown : JSON.stringify(state)
      if (text !== shown || batch.events.length > 0 || batch.hasGap)
        yield { ...batch, state: text === shown ? undefined : state }
      shown = text
    }
  } finally {
    stream.close()
  }
}

/** Returns no state on a temporary failure: the node may be busy, or about to send its close reason. */
async function poll(
  client: AgentClient,
  answeredMs: number,
  signal?: AbortSignal,
): Promise<ClusterState | undefined> {
  try {
    return await client.state(client.polling.path, signal)
  } catch (error) {
    // A rejoining node may refuse the request, but keeps sending events.
    const isRejoining = (error as OperatorError).code === NOT_JOINED
    if (isRejoining || performance.now() - answeredMs < client.polling.silenceMaxMs) return undefined
    throw error
  }
}

/** Reads a node's events as they arrive, and hands them out in batches. */
class EventStream {
  readonly #stop = new AbortController()
  #snapshot: ClusterState | undefined
  #events: EventJson[] = []
  #hasBegun = false
  #hasGap = false
  #isOver = false
  #fault: unknown
  #wake = () => {}

  constructor(client: AgentClient, signal: AbortSignal | undefined) {
    signal?.throwIfAborted()
    signal?.addEventListener('abort', () => this.close(), { once: true })
    void this.#receive(client)
  }

  /**
   * Returns the snapshot first. A later batch is empty after `withinMs` without events, and undefined once the
   * stream has ended. Rejects if the connection failed.
   */
  async next(withinMs: number): Promise<Watched | undefined> {
    while (!this.#hasBegun && !this.#isOver) await this.#nextActivity(withinMs)
    const state = this.#snapshot
    this.#snapshot = undefined
    if (state !== undefined) return { state, events: [] }
    if (this.#events.length === 0 && !this.#isOver) await this.#nextActivity(withinMs)
    if (!this.#isOver) await sleep(BATCH_WINDOW_MS)
    const batch = { events: this.#events, hasGap: this.#hasGap }
    this.#events = []
    this.#hasGap = false
    if (batch.events.length > 0 || !this.#isOver) return batch
    if (this.#fault !== undefined) throw this.#fault
    return undefined
  }

  close(): void {
    this.#stop.abort()
  }

  /** Subscribes again if the node has dropped this reader for being slow, so the node keeps no queue. */
  async #receive(client: AgentClient): Promise<void> {
    try {
      for (let isWanted = true; isWanted && !this.#stop.signal.aborted; ) {
        isWanted = false
        for await (const item of client.events(this.#stop.signal)) {
          if (item['type'] === undefined) isWanted = item['code'] === TOO_SLOW
          else if (item['type'] !== 'snapshot') this.#events.push(item as EventJson)
          else if (this.#hasBegun) this.#hasGap = true
          else this.#snapshot = item['state'] as ClusterState
          this.#hasBegun = true
          this.#wake()
        }
      }
    } catch (error) {
      this.#fault = error
    }
    this.#isOver = true
    this.#wake()
  }

  #nextActivity(withinMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, withinMs)
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}
