/** The public types of a cluster client: a process that calls members without joining the cluster. */

import type { Membership } from '../../cluster/membership.js'
import type { NodeReference } from '../../cluster/messaging/member-lookup.js'
import type { WaitOptions } from '../../cluster/waits.js'
import type { Member } from '../../membership/model/model.js'
import type { MessagingEvent } from '../../messaging/endpoint.js'
import type { Messaging } from '../../messaging/messaging.js'
import type { ListenOptions, Registration } from '../../messaging/registration.js'
import type { Router } from '../../messaging/routing/router.js'
import type { RoleRouterOptions, RouterOptions } from '../../messaging/routing/router-options.js'
import type { ShardedProxy, ShardedProxyOptions } from '../../services/units/sharding/proxy.js'

export type ClientEvent =
  | MessagingEvent
  /** A member was added, removed or changed. */
  | { readonly type: 'membersChanged'; readonly members: readonly Member[] }
  /**
   * A different member supplies the member list. While `contact` is undefined, the last list stays in use.
   */
  | { readonly type: 'contactChanged'; readonly contact: Member | undefined }

export interface ClusterClient
  extends Pick<Messaging<NodeReference>, 'send' | 'request' | 'stream' | 'peer'>,
    Pick<Membership, 'requestAll' | 'use' | 'setTls' | 'peers' | 'counters'>,
    AsyncDisposable {
  /** Creates a load balancer over all reachable members. */
  router(options?: RoleRouterOptions): Router
  /** Creates a load balancer over the reachable members with `role`. Throws `ERR_SKEIN_INVALID_OPTION`. */
  router(role: string, options?: RouterOptions): Router
  /** The members as `contact` sees them. The array is replaced on each change. */
  readonly members: readonly Member[]
  /** The member that supplies the member list, if any. */
  readonly contact: Member | undefined
  /**
   * Resolves with the members once `predicate` returns true. Rejects with the predicate's error,
   * `ERR_SKEIN_TIMEOUT`, `ERR_SKEIN_ABORTED` or `ERR_SKEIN_CLOSED`.
   *
   * The predicate must be synchronous. A promise counts as true, and causes a process warning.
   */
  until(predicate: (members: readonly Member[]) => unknown, options?: WaitOptions): Promise<readonly Member[]>
  /** Calls `listener` for each event of this type. Returns a function that unsubscribes. */
  on<T extends ClientEvent['type']>(
    type: T,
    listener: (event: Extract<ClientEvent, { type: T }>) => void,
    options?: ListenOptions,
  ): Registration
  /** Resolves with the next event of this type. Rejects with `ERR_SKEIN_TIMEOUT`, `_ABORTED` or `_CLOSED`. */
  once<T extends ClientEvent['type']>(
    type: T,
    options?: WaitOptions,
  ): Promise<Extract<ClientEvent, { type: T }>>
  /** Calls `listener` for the next event of this type. */
  once<T extends ClientEvent['type']>(
    type: T,
    listener: (event: Extract<ClientEvent, { type: T }>) => void,
  ): this
  /** Removes a listener. */
  off<T extends ClientEvent['type']>(
    type: T,
    listener: (event: Extract<ClientEvent, { type: T }>) => void,
  ): this
  /**
   * Addresses the entities of `sharded(name)` without hosting any. Resolves once their number of shards is
   * known. Rejects with `ERR_SKEIN_TIMEOUT`, `_INVALID_OPTION` or `_CLOSED`.
   */
  shardedProxy(name: string, options?: ShardedProxyOptions): Promise<ShardedProxy>
  /**
   * Flushes queued messages and closes. Pending requests fail with `ERR_SKEIN_CLOSED`. Idempotent.
   * `await using` first gives pending requests and queued messages up to 20 s.
   */
  close(): Promise<void>
}
