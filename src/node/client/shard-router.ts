/**
 * Sends a client's messages straight to the owners of the shards of one name. It caches their locations, and
 * asks the client's contact for new ones when a proxy opens and while messages wait.
 */

import type { Logger } from '../../base/options/types.js'
import type { ShellClock } from '../../base/time/clock.js'
import { textOf } from '../../messaging/failures.js'
import type { DeadLetter } from '../../messaging/messaging.js'
import { type CallMeter, METER } from '../../messaging/metering/call-meter.js'
import type { ClusterClient } from '../../operate/client/client.js'
import type { DirectoryRecord } from '../../services/directory/directory.js'
import type { Hindrance } from '../../services/units/delivery/errors.js'
import { type ProxyRuntime, UnitMessages } from '../../services/units/delivery/unit-proxy.js'
import {
  openProxy,
  type ShardedProxy,
  type ShardedProxyOptions,
} from '../../services/units/sharding/proxy.js'
import { recordedShardCount } from '../../services/units/sharding/shard-count.js'
import { LOCATIONS_TOPIC, readShardLocations } from '../../services/units/sharding/shard-locations.js'
import { CLIENT_LIMITS } from './limits.js'

export class ShardRouter {
  readonly post: UnitMessages
  #records = new Map<string, DirectoryRecord>()
  #onRecord: (record: DirectoryRecord) => void = () => {}
  #onClose = () => {}
  /** Why the last request for the locations has failed, if it did. */
  #fault: string | undefined
  #timer: { cancel(): void } | undefined

  constructor(
    private readonly name: string,
    private readonly client: ClusterClient & { readonly [METER]?: CallMeter },
    private readonly clock: ShellClock,
    private readonly logger: Logger,
    publish: (letter: DeadLetter) => void,
  ) {
    const cluster: ProxyRuntime['cluster'] = {
      state: client,
      request: (to, topic, bytes, options) => client.request(to, topic, bytes, options),
      on: (type, listener) => {
        if (type === 'closed') this.#onClose = listener
        // A client has one event for all changes of the members.
        else if (type === 'memberJoined') client.on('membersChanged', listener)
      },
    }
    const runtime = { cluster, clock, logger, publish, meter: client[METER]! }
    this.post = new UnitMessages(runtime, this, this.hindrance)
  }

  get(key: string): DirectoryRecord | undefined {
    return this.#records.get(key)
  }

  onChange(listener: (record: DirectoryRecord) => void): () => void {
    this.#onRecord = listener
    return () => {}
  }

  /** True while messages wait for the location of their shard. */
  get hasWaiting(): boolean {
    return this.post.hasWaiting
  }

  openProxy(options: ShardedProxyOptions, throwIfClosed: () => void): Promise<ShardedProxy> {
    const { name, post, clock, hindrance } = this
    const hostedShards = () => {
      throwIfClosed()
      return this.hostedShards()
    }
    return openProxy(name, options, { post, clock, hostedShards, hindrance })
  }

  async hostedShards(): Promise<number | undefined> {
    await this.#refresh()
    return recordedShardCount(this, this.name)
  }

  readonly hindrance = (): Hindrance => {
    const fault = this.client.contact === undefined ? 'no member answers it' : this.#fault
    return { note: fault && `this client cannot fetch the locations of the shards: ${fault}` }
  }

  close(): void {
    this.#onClose()
    this.#timer?.cancel()
  }

  lookUp(): void {
    this.#timer ??= this.clock.schedule(CLIENT_LIMITS.locateMs, async () => {
      await this.#refresh()
      this.#timer = undefined
      if (this.post.hasWaiting) this.lookUp()
    })
  }

  async #refresh(): Promise<void> {
    const { client, name } = this
    if (client.contact === undefined) return
    try {
      const bytes = await client.request(client.contact, LOCATIONS_TOPIC, name, {
        timeoutMs: CLIENT_LIMITS.silentMs,
      })
      const before = this.#records
      this.#fault = undefined
      this.#records = new Map(readShardLocations(bytes).map((record) => [record.key, record]))
      for (const record of this.#records.values())
        if (record.version !== before.get(record.key)?.version) this.#onRecord(record)
    } catch (err) {
      this.#fault = textOf(err)
      // Each waiting message has its own deadline.
      this.logger.debug({ err, name }, 'the locations of the shards could not be fetched')
    }
  }
}
