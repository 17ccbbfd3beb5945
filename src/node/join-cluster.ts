/** `joinCluster`: assembles a node from a member, its storage and an optional management server. */

import { logger as checkedLogger } from '../base/options/checks.js'
import { DefaultLogger, needsAction } from '../base/options/default-logger.js'
import { systemGauges } from '../cluster/diagnostics/os-resources.js'
import type { LastMembersStore } from '../cluster/founding/last-members.js'
import { type JoinEnvironment, startMember } from '../cluster/join-as-member.js'
import type { MemberNode } from '../cluster/member-node.js'
import type { Membership } from '../cluster/membership.js'
import { describeOptions } from '../cluster/options/describe.js'
import type { Known } from '../cluster/options/member-options.js'
import type { ServiceDisk } from '../services/assembly/services.js'
import { FaultFeed } from '../services/storage/faults.js'
import { membersFileIn } from '../services/storage/members-file.js'
import { openStorage } from '../services/storage/open-storage.js'
import { checkNodeOptions, type JoinOptions } from './join-options.js'
import { warnOfLostSettings } from './lost-settings.js'
import { type Cluster, type NodeResources, SkeinNode } from './skein-node.js'

export type { JoinOptions }

/** A test cluster replaces the system's clocks, randomness and `exit` event. */
type VirtualHost = Pick<JoinEnvironment, 'clock' | 'sources'> & Pick<NodeResources, 'atExit'>

/**
 * Starts a node and resolves once it is a member: up, or weakly up while another member is unreachable. By
 * then it has compared its directory with a member, so it knows the subscriptions and the registered services.
 *
 * Rejects with `ERR_SKEIN_INVALID_OPTION`, `ERR_SKEIN_ADDON_LOAD`, `ERR_SKEIN_STORAGE`, `ERR_SKEIN_BIND`, `ERR_SKEIN_MANAGEMENT`,
 * `ERR_SKEIN_BOOTSTRAP_TIMEOUT`, `ERR_SKEIN_JOIN_TIMEOUT`, `ERR_SKEIN_JOIN_REFUSED`,
 * `ERR_SKEIN_DUPLICATE_NODE_ID` or `ERR_SKEIN_ABORTED`. All resources are released before it rejects.
 *
 * ```ts
 * await using cluster = await joinCluster({ name: 'orders', listen: '127.0.0.1:7355' })
 * ```
 */
export function joinCluster(options: JoinOptions): Promise<Cluster> {
  if (typeof options === 'object' && options !== null) warnOfLostSettings(options)
  return joinWithDependencies(options, undefined)
}

/**
 * `joinCluster` with injected dependencies, for the agent and the test cluster. `membersStore` stores the last
 * known members, `onCreated` receives the node before it joins, and `disk` replaces a `dataDir`.
 */
export async function joinWithDependencies(
  options: JoinOptions,
  membersStore: LastMembersStore | undefined,
  onCreated?: (node: SkeinNode) => void,
  virtual?: VirtualHost,
  disk?: ServiceDisk,
): Promise<Cluster> {
  checkNodeOptions(options)
  const { dataDir, snapshots, arbiter, failoverAfterMs, acceptOlderSnapshots = false } = options ?? {}
  const join = (resources: NodeResources) =>
    joinWith(
      { ...resources, snapshots, arbiter, failoverAfterMs, acceptOlderSnapshots },
      options,
      onCreated,
      virtual,
    )
  if (dataDir === undefined || dataDir === false)
    return join({ ...disk, mayForget: dataDir === false, lastMembers: membersStore })
  // Validate all options before writing to disk.
  const described = describeOptions(options)
  const faults = new FaultFeed()
  const { signal } = options
  const logger = options.logger && checkedLogger(options.logger, 'logger')
  // The wait precedes every bind, because a predecessor holds the same ports.
  const opened = await openStorage(dataDir, faults.note, {
    limitMs: described['joinTimeoutMs']!.value as number,
    signal,
    announce: logger && ((text) => needsAction(logger, 'SKEIN_FOLDER_IN_USE').warn({ dataDir }, text)),
  })
  const file = membersFileIn(dataDir, options.name, faults.note)
  try {
    const node = await join({ storage: opened, lastMembers: membersStore ?? file })
    node.on('shortageOver', () => file.catchUp())
    // Defer by one task, so that a listener added right after the join receives the faults.
    setImmediate(() => faults.listen((fault) => node.reportStorageFault(fault)))
    return node
  } catch (error) {
    await opened.close()
    const log = needsAction(logger ?? new DefaultLogger(), 'SKEIN_STORAGE_FAULT')
    faults.listen((fault) =>
      log.error(
        fault,
        `the stored data of this node is corrupt or cannot be written: ${fault.path}: ${fault.fault}`,
      ),
    )
    throw error
  }
}

async function joinWith(
  resources: NodeResources,
  options: Known<JoinOptions>,
  onCreated: ((node: SkeinNode) => void) | undefined,
  virtual: VirtualHost | undefined,
): Promise<SkeinNode> {
  const { management, setup } = options ?? {}
  // Load the HTTP modules only if they are needed.
  const server =
    management === undefined
      ? undefined
      : new (await import('./management.js')).NodeManagement(options, management)
  const makeNode = (...parts: ConstructorParameters<typeof MemberNode>) => {
    const node = new SkeinNode(
      { ...resources, server, atExit: virtual?.atExit, gauges: virtual ? undefined : systemGauges() },
      ...parts,
    )
    onCreated?.(node)
    return node
  }
  const environment: JoinEnvironment = {
    ...virtual,
    lastMembers: resources.lastMembers,
    hasDisk: resources.storage !== undefined,
    setup: setup as ((node: Membership) => unknown) | undefined,
  }
  if (server === undefined) return startMember(makeNode, environment, options)
  const { findSeeds, requiredContactPoints } = server
  try {
    return await startMember(makeNode, { ...environment, findSeeds, requiredContactPoints }, options)
  } catch (error) {
    await server.closed()
    throw error
  }
}
