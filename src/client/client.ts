/** A process that asks a cluster without being a member, as users hold it. */

import type { Membership } from '../cluster/membership.js'
import type { NodeReference } from '../cluster/messaging/member-lookup.js'
import type { WaitOptions } from '../cluster/waits.js'
import type { Member } from '../core/model/model.js'
import type { MessagingEvent } from '../messaging/endpoint.js'
import type { Messaging } from '../messaging/messaging.js'
import type { ListenOptions, Registration } from '../messaging/registration.js'
import type { MessageTransportOptions } from '../messaging/standalone.js'
import type { AddressOption } from '../options/types.js'

export interface ConnectOptions extends Omit<MessageTransportOptions, 'name' | 'listen' | 'heartbeat'> {
  /** That of the cluster. */
  readonly name: string
  /** Addresses of 1 to 64 members, under any name that leads there. One that answers is enough. */
  readonly contacts: readonly AddressOption[]
  /** Members may dial it to mend a connection. Default: a free port of the interface that leads to the contacts. */
  readonly listen?: AddressOption | undefined
  /** Where this process runs, for the `preferZone` of routers. Default none. */
  readonly zone?: string | undefined
  /** How long to try until a member has told who the members are. Default 10_000. */
  readonly timeoutMs?: number | undefined
  /** Gives up connecting, with `ERR_SKEIN_ABORTED`. */
  readonly signal?: AbortSignal | undefined
}

export type ClientEvent =
  | MessagingEvent
  /** The members, or something of one of them, have changed. */
  | { readonly type: 'membersChanged'; readonly members: readonly Member[] }
  /** Another member tells of the cluster now. Undefined: none does, and the last members that were told are used until one is found. */
  | { readonly type: 'contactChanged'; readonly contact: Member | undefined }

export interface ClusterClient
  extends Pick<Messaging<NodeReference>, 'send' | 'request' | 'stream' | 'peer'>,
    Pick<Membership, 'router' | 'requestAll' | 'use' | 'setTls' | 'peers' | 'counters'>,
    AsyncDisposable {
  /** As `contact` sees them; the same list until something changes. */
  readonly members: readonly Member[]
  /** The member that tells of the cluster; undefined while none does. */
  readonly contact: Member | undefined
  /** Resolves with the members as soon as `predicate` holds for them. Rejects with what it throws, `ERR_SKEIN_TIMEOUT`, `_ABORTED` or `_CLOSED`. */
  until(predicate: (members: readonly Member[]) => unknown, options?: WaitOptions): Promise<readonly Member[]>
  /** Calls `listener` for every later event of this type. Returns what ends that. */
  on<T extends ClientEvent['type']>(
    type: T,
    listener: (event: Extract<ClientEvent, { type: T }>) => void,
    options?: ListenOptions,
  ): Registration
  /** Sends what is queued, and closes. Requests that wait fail with `ERR_SKEIN_CLOSED`. Idempotent. */
  close(): Promise<void>
}
