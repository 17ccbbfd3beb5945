/** What `joinCluster` takes beside the options of a member. */
import type { BootstrapOptions } from '../bootstrap/options.js'
import type { MemberOptions } from '../cluster/options/member-options.js'
import type { ManagementOptions } from '../operate/management/options.js'
import { type Check, callable, flag, text } from '../options/checks.js'
import { InvalidOptionError } from '../options/invalid-option.js'
import type { SnapshotStore } from '../services/snapshots/snapshot-store.js'
import { STORAGE_LIMITS } from '../services/storage/limits.js'
import type { Cluster } from './skein-node.js'

/** Times are in milliseconds. What is left out, or undefined, takes its default. */
export interface JoinOptions extends MemberOptions {
  /** Serves this node's management endpoints from before it joins until it has closed. Default: there is no such server. */
  readonly management?: ManagementOptions | undefined
  /**
   * Finds the cluster, or founds it, by asking the management servers of other nodes: instead of `seeds`, where no address is known
   * beforehand. Takes `management` with an address that the others reach, and an explicit `downing`.
   */
  readonly bootstrap?: BootstrapOptions | undefined
  /**
   * A folder for what this node must still know after a restart; made where it is missing, for one process at a time. Default: nothing is
   * kept on disk.
   */
  readonly dataDir?: string | undefined
  /** Where units keep their state: a store of `skein/snapshots`, which stays open. Default: on the disk of the `dataDir`, and on those of two other members. */
  readonly snapshots?: SnapshotStore | undefined
  /**
   * Units go on from an older snapshot, or begin anew, where no member can be reached that has the last one. For disks that are lost for good. Default false: they
   * wait, and the event `snapshotMissing` says for whom.
   */
  readonly acceptOlderSnapshots?: boolean | undefined
  /**
   * Called once, when the node is bound and before it joins: listeners added here hear every event, and handlers are there for the first request. A promise is
   * awaited, for at most `joinTimeoutMs`; it must not wait for the cluster. What it throws ends the join.
   */
  readonly setup?: ((cluster: Cluster) => unknown) | undefined
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. Those of `management` and `bootstrap` are checked by who reads them. */
export function checkAround(options: JoinOptions): void {
  const { dataDir, snapshots, acceptOlderSnapshots, bootstrap, setup } = options ?? {}
  if (snapshots !== undefined) snapshotStore(snapshots, 'snapshots')
  if (acceptOlderSnapshots !== undefined) flag(acceptOlderSnapshots, 'acceptOlderSnapshots')
  if (bootstrap !== undefined) refuseContradictions(options)
  if (options?.management?.tls === true && options.tls === undefined)
    throw new InvalidOptionError('management.tls', true, 'certificates of its own, since the node has no tls')
  if (dataDir !== undefined) text(STORAGE_LIMITS.pathBytesMax)(dataDir, 'dataDir')
  if (setup !== undefined) callable()(setup, 'setup')
}

const snapshotStore: Check<SnapshotStore> = (value, path) => {
  const { claim, history } = (value ?? {}) as Partial<SnapshotStore>
  if (typeof claim === 'function' && typeof history === 'function') return value as SnapshotStore
  throw new InvalidOptionError(path, value, 'a store of skein/snapshots, as diskSnapshots(folder) makes one')
}

function refuseContradictions({ management, seeds, downing }: JoinOptions): void {
  if (management === undefined)
    throw new InvalidOptionError(
      'management',
      undefined,
      '{ listen } with bootstrap: nodes find each other by their management servers',
    )
  if (seeds !== undefined)
    throw new InvalidOptionError('seeds', seeds, 'nothing with bootstrap, which finds them')
  if (downing === undefined)
    throw new InvalidOptionError(
      'downing',
      undefined,
      'an explicit choice with bootstrap, since others will join: keepMajority(), manual(), or another of docs/downing.md',
    )
}
