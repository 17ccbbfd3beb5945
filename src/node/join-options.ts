/** The options that `joinCluster` adds to those of a member, and their validation. */

import { type Check, callable, flag, integer, text } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import type { Arbiter } from '../cluster/lease/arbiter.js'
import type { MemberOptions } from '../cluster/options/member-options.js'
import type { BootstrapOptions } from '../discovery/bootstrap/options.js'
import type { ManagementOptions } from '../operate/management/options.js'
import { FAILOVER_MS_MAX, FAILOVER_MS_MIN } from '../services/authority/protocol/timing.js'
import type { SnapshotStore } from '../services/snapshots/snapshot-store.js'
import { STORAGE_LIMITS } from '../services/storage/limits.js'
import { refuseMisplacedOptions } from './misplaced-options.js'
import type { Cluster } from './skein-node.js'

/** Times are in milliseconds. An option that is omitted or undefined takes its default. */
export interface JoinOptions extends MemberOptions {
  /**
   * Starts an HTTP management server, which runs from before the join until the node closes. Default: none.
   */
  readonly management?: ManagementOptions | undefined
  /**
   * Joins or forms the cluster through service discovery, instead of fixed `seeds`. Requires `management`
   * on an address that the other nodes can reach.
   */
  readonly bootstrap?: BootstrapOptions | undefined
  /**
   * A directory for state that must survive a restart. It is created if missing, and only one process can use
   * it at a time. Beyond loopback, units and locks need one on the seeds, or an `arbiter`. `false` allows them
   * without either, and accepts two owners after a seed restarts behind a partition. Default: nothing is persisted.
   */
  readonly dataDir?: string | false | undefined
  /**
   * A store from `skein/snapshots` for the state of units. The node does not close it. By default, snapshots
   * are stored in `dataDir` and replicated to two other members.
   */
  readonly snapshots?: SnapshotStore | undefined
  /**
   * If a unit's latest snapshot is damaged, or no reachable member has it, start the unit from an older one, or
   * empty. This loses data, so use it only after a permanent loss. Default: false, so the unit waits.
   */
  readonly acceptOlderSnapshots?: boolean | undefined
  /**
   * A store from `skein/arbiters` that backs the leases of units, locks and elections instead of a quorum of
   * members. Use it if nodes have no `dataDir`. It must be the same on all nodes. Persisted units then need
   * `snapshots`. Default: none.
   */
  readonly arbiter?: Arbiter | undefined
  /**
   * The lease time, from 500 ms to 1 h; it is raised to twice the detection time. The units and locks of an
   * unreachable member move when its lease has ended, so a longer outage aborts them. Set it on all nodes.
   * Default: usually 4.6 s. With an `arbiter`, `manual()` or `node:net`, work moves only after downing.
   */
  readonly failoverAfterMs?: number | undefined
  /**
   * Called once, after the node starts listening and before it joins. Register listeners and handlers here,
   * so that they miss no event or request. A returned promise is awaited for at most `joinTimeoutMs`, and
   * must not wait for the cluster. If `setup` throws, the join fails.
   */
  readonly setup?: ((cluster: Cluster) => unknown) | undefined
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. The fields of `management` and `bootstrap` are validated elsewhere. */
export function checkNodeOptions(options: JoinOptions): void {
  refuseMisplacedOptions(options)
  const { dataDir, snapshots, acceptOlderSnapshots, arbiter, bootstrap, setup } = options ?? {}
  if (snapshots !== undefined) snapshotStore(snapshots, 'snapshots')
  if (acceptOlderSnapshots !== undefined) flag(acceptOlderSnapshots, 'acceptOlderSnapshots')
  if (
    arbiter !== undefined &&
    (typeof arbiter?.read !== 'function' || typeof arbiter.compareAndSwap !== 'function')
  )
    throw new InvalidOptionError('arbiter', arbiter, 'kubernetesLease() or etcdLease() from skein/arbiters')
  if (options?.failoverAfterMs !== undefined) checkFailover(options)
  if (bootstrap !== undefined) refuseContradictions(options)
  if (options?.management?.tls === true && options.tls === undefined)
    throw new InvalidOptionError('management.tls', true, 'certificates of its own, since the node has no tls')
  if (dataDir !== undefined && dataDir !== false) text(STORAGE_LIMITS.pathBytesMax)(dataDir, 'dataDir')
  if (setup !== undefined) callable()(setup, 'setup')
}

const snapshotStore: Check<SnapshotStore> = (value, path) => {
  const { claim, history } = (value ?? {}) as Partial<SnapshotStore>
  if (typeof claim === 'function' && typeof history === 'function') return value as SnapshotStore
  throw new InvalidOptionError(path, value, 'a store of skein/snapshots, such as diskSnapshots(folder)')
}

function checkFailover({ failoverAfterMs, heartbeat }: JoinOptions): void {
  const leaseMs = integer(FAILOVER_MS_MIN, FAILOVER_MS_MAX)(failoverAfterMs, 'failoverAfterMs')
  const toleranceMs = heartbeat?.freezeToleranceMs
  if (typeof toleranceMs === 'number' && toleranceMs > leaseMs)
    throw new InvalidOptionError(
      'heartbeat.freezeToleranceMs',
      toleranceMs,
      `at most failoverAfterMs (${leaseMs}): the work of a frozen member cannot move while its freeze is tolerated`,
    )
}

function refuseContradictions({ management, seeds }: JoinOptions): void {
  if (management === undefined)
    throw new InvalidOptionError(
      'management',
      undefined,
      '{ listen } with bootstrap: nodes find each other by their management servers',
    )
  if (seeds !== undefined)
    throw new InvalidOptionError('seeds', seeds, 'no seeds, because bootstrap discovers them')
}
