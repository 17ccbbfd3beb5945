/** Builds a member from its options (transport, state machine and node) and joins the cluster. */
import { type Address, formatAddress, sameAddress, type Uid } from '../base/address.js'
import { isLoopback } from '../base/options/checks.js'
import { forgetAbort, whenAborted } from '../base/options/signals.js'
import { inCleanContext } from '../base/platform/async-context.js'
import { type ShellClock, systemClock } from '../base/time/clock.js'
import { Deferred } from '../base/time/deferred.js'
import { nextTick } from '../base/time/unfaked.js'
import { Machine } from '../membership/machine.js'
import { MACHINE_DEFAULTS, type MachineSettings } from '../membership/model/settings.js'
import { siteOf } from '../membership/model/site.js'
import { callerAddress } from '../transport/caller-address.js'
import { type AddonLoader, chooseTransport } from '../transport/choice.js'
import { STANDALONE_NAME } from '../transport/defaults.js'
import { loadAddon } from '../transport/native/load.js'
import { createNetTransport } from '../transport/net/net-transport.js'
import { admissionOf } from '../transport/network-options.js'
import { refuseOpenListener } from '../transport/open-listener.js'
import type { TransportFactory, TransportOptions } from '../transport/transport.js'
import { decodeMessage, encodeMessage } from '../wire/messages.js'
import { joinChannel } from './events/tracing.js'
import type { LastMembersStore, StoredMember } from './founding/last-members.js'
import type { MessageCodec } from './lifecycle/driver.js'
import { joinAborted } from './lifecycle/join-failure.js'
import { type NodeSources, systemSources } from './lifecycle/sources.js'
import type { FindSeeds, NodeParts } from './lifecycle/supervisor.js'
import { MemberNode } from './member-node.js'
import type { Membership } from './membership.js'
import { version } from './options/checks.js'
import type { MemberOptions, ResolvedOptions } from './options/member-options.js'
import { resolveOptions } from './options/resolve.js'
import { configurationOf } from './options/shared-config.js'
import { hasRoomForLabel } from './options/site.js'

/** The system clock for a node's shared timers, which must not inherit the async context of any one caller. */
const cleanClock: ShellClock = {
  nowMs: systemClock.nowMs,
  preciseMs: () => performance.now(),
  schedule: (delayMs, task) => systemClock.schedule(delayMs, () => inCleanContext(task)),
  loop: systemClock.loop,
}

const wireCodec: MessageCodec = { encode: encodeMessage, decode: decodeMessage }

/** Injected dependencies and hooks for a join. */
export interface JoinEnvironment {
  readonly clock?: ShellClock | undefined
  readonly sources?: NodeSources | undefined
  readonly loadAddon?: AddonLoader
  readonly findSeeds?: FindSeeds
  /** Set if `findSeeds` uses discovery. */
  readonly requiredContactPoints?: number | undefined
  readonly lastMembers?: LastMembersStore | undefined
  /** The node stores its votes and its state on a disk. */
  readonly hasDisk?: boolean | undefined
  readonly setup?: NodeParts['setup']
}

/** Like `joinCluster`, but with only membership and messaging: no storage, services or management server. */
export function joinAsMember(given: MemberOptions, environment: JoinEnvironment = {}): Promise<Membership> {
  return startMember((...made) => new MemberNode(...made), environment, given)
}

/** Like `joinAsMember`, but `make` constructs the node, which may be a subclass. */
export async function startMember<Node extends MemberNode>(
  make: (...made: ConstructorParameters<typeof MemberNode>) => Node,
  environment: JoinEnvironment,
  given: MemberOptions,
): Promise<Node> {
  const load = environment.loadAddon ?? loadAddon
  const { options } = resolveOptions(given, () => canLoadAddon(load))
  if (typeof options.transport === 'string')
    await refuseOpenListener({ listen: options.listen, ...admissionOf(options) })
  const appVersion = await awaitVersion(options)
  const choice = chooseTransport(options.transport, load)
  const create = choice.create ?? createNetTransport
  const { random, dateMs, alarmDateMs, nextUid } = environment.sources ?? systemSources
  const uid = nextUid(options.name)
  const nodeId = options.nodeId ?? `${options.advertise.host}/${uid}`
  const createTransport = (
    uid: Uid,
    { listen, advertise, tls }: Pick<ResolvedOptions, 'listen' | 'advertise' | 'tls'>,
  ) =>
    create({
      identity: { cluster: options.name, nodeId, uid },
      listen,
      advertise,
      heartbeat: options.heartbeat,
      dial: options.dial,
      unixSockets: options.unixSockets,
      hasSystemLanes: true,
      ...admissionOf({ ...options, tls }),
    })
  const { requiredContactPoints } = environment
  const formation = {
    requiredContactPoints,
    hasDisk: hasRoomForLabel(options) ? environment.hasDisk === true : undefined,
    isWeaklyUpExplicit: given.weaklyUpAfterMs !== undefined,
    mayBeSought: requiredContactPoints === undefined && mayBeRemoteSeed(options),
    hasEphemeralPort: options.listen.port === 0 && options.advertise.port === 0,
  }
  const parts: NodeParts = {
    clock: environment.clock ?? cleanClock,
    codec: wireCodec,
    transport: createTransport(uid, options),
    defer: nextTick,
    random,
    dateMs,
    alarmDateMs,
    findSeeds: environment.findSeeds,
    lastMembers: environment.lastMembers,
    isCopy: (stored) => requiredContactPoints === undefined && isCopy(stored, options),
    setup: environment.setup,
    again: ({ address, tls, ...uidConstraints }) => {
      const uid = nextUid(options.name, uidConstraints)
      return { uid, transport: createTransport(uid, { ...rejoinAddresses(options, address), tls }) }
    },
    caller: (tls) => makeCaller(create, { ...options, tls }, nodeId, nextUid(STANDALONE_NAME)),
    makeMachine: (self, seeds, facts) =>
      new Machine({
        ...machineSettings({ ...options, appVersion, random }, self, seeds),
        ...formation,
        ...facts,
      }),
  }
  const node = make(options, { nodeId, uid }, parts)
  await joinChannel.tracePromise(() => node.join(choice.fallbackReason), {
    cluster: options.name,
    nodeId,
    uid,
  })
  return node
}

/** Creates the transport through which a member calls services without a cluster. */
function makeCaller(create: TransportFactory, options: ResolvedOptions, nodeId: string, uid: Uid) {
  const { heartbeat, dial, unixSockets, tls } = options
  const listen = callerAddress(uid, tls)
  const settings: TransportOptions = {
    identity: { cluster: STANDALONE_NAME, nodeId, uid },
    listen,
    advertise: listen,
    heartbeat,
    dial,
    unixSockets,
    isStandalone: true,
    dialsOnly: true,
    owner: options.listen,
    ...admissionOf(options),
  }
  return { settings, transport: create(settings) }
}

/**
 * Whether other hosts may use this address as a seed. A custom transport's addresses do not identify hosts.
 */
function mayBeRemoteSeed({ listen, advertise, transport }: ResolvedOptions): boolean {
  if (typeof transport === 'function') return false
  return (listen.port !== 0 || advertise.port !== 0) && !isLoopback(advertise.host)
}

/** Returns the addresses for a rejoin. The node keeps its address, because its peers know it. */
function rejoinAddresses(
  { listen, advertise }: ResolvedOptions,
  address: Address | undefined,
): Pick<ResolvedOptions, 'listen' | 'advertise'> {
  if (address === undefined) return { listen, advertise }
  // If the port was ephemeral and advertised as such, bind the same port again.
  const isEphemeral = listen.port === 0 && advertise.port === 0
  return { listen: isEphemeral ? { host: listen.host, port: address.port } : listen, advertise: address }
}

/** Awaits `appVersion` before anything starts, because the join request contains it. */
async function awaitVersion({ appVersion, signal }: ResolvedOptions): Promise<string> {
  if (typeof appVersion === 'string') return appVersion
  const aborted = new Deferred<never>()
  const onAbort = () => aborted.reject(joinAborted('(not started)', signal?.reason))
  whenAborted(signal, onAbort)
  if (signal?.aborted === true) onAbort()
  try {
    return version(await Promise.race([appVersion, aborted.promise]), 'appVersion')
  } finally {
    forgetAbort(signal, onAbort)
  }
}

function canLoadAddon(load: AddonLoader): boolean {
  try {
    load()
    return true
  } catch {
    return false
  }
}

/** The names common to options and machine settings. The compiler checks that each is forwarded. */
type SharedName = keyof ResolvedOptions & keyof MachineSettings

/** Converts options to the state machine's settings. Settings without an option keep their defaults. */
function machineSettings(
  options: ResolvedOptions & Pick<MachineSettings, 'appVersion' | 'random'>,
  self: Parameters<NodeParts['makeMachine']>[0],
  seeds: Parameters<NodeParts['makeMachine']>[1],
): MachineSettings {
  const given = {
    cluster: options.name,
    self,
    roles: options.roles,
    appVersion: options.appVersion,
    site: siteOf(options),
    dataCenterContacts: options.dataCenterContacts,
    metadata: options.metadata,
    configuration: configurationOf(options),
    enforceConfiguration: options.compatibilityCheck === 'enforce',
    minMembers: options.minMembers,
    minMembersByRole: options.minMembersByRole,
    weaklyUpAfterMs: options.weaklyUpAfterMs,
    fenceAfterMs: options.fenceAfterMs,
    holdExit: true,
    seeds,
    downing: options.downing,
    aggregation: options.aggregation,
    observersMax: options.observersMax,
    dampsFlapping: options.heartbeat.without?.includes('flapDamping') !== true,
    maxLoopStallMs: options.maxLoopStallMs,
    seedNodeTimeoutMs: options.seedNodeTimeoutMs,
    joinTimeoutMs: options.joinTimeoutMs,
    foundAloneAfterMs: options.foundAloneAfterMs === false ? 0 : options.foundAloneAfterMs,
    yieldsToOthers: options.onOtherCluster === 'join',
    rollCallTimeoutMs: options.rollCallTimeoutMs,
    random: options.random,
  } satisfies Partial<MachineSettings> & Record<SharedName, unknown>
  return { ...MACHINE_DEFAULTS, ...given }
}

// Recognises a stored member list that belongs to another node, such as one in a backup that is being tested.
// The starting node ignores such a list, so that it does not join the original's cluster (F5 in
// docs/internals/rules.md).

type StartingNode = Pick<ResolvedOptions, 'nodeId' | 'listen' | 'advertise' | 'seeds'>

const LOOPBACK = /^(localhost$|127\.|::1$)/

/**
 * True if a node without discovery has no seed but itself, and is not the node that wrote `stored`. A nodeId
 * that is generated or follows the address changes with a move, so it counts only together with new seeds.
 */
export function isCopy(stored: readonly StoredMember[], node: StartingNode): boolean {
  const { nodeId, listen, seeds = [] } = node
  const own = { host: node.advertise.host, port: node.advertise.port || listen.port }
  const isOwn = (seed: Address) =>
    sameAddress(seed, own) ||
    (seed.port === listen.port && (seed.host === listen.host || LOOPBACK.test(seed.host)))
  const members = stored.filter((member) => member.nodeId !== '')
  if (members.length === 0 || !seeds.every(isOwn) || members.some((one) => one.nodeId === nodeId))
    return false
  const storedSeeds = stored.filter(({ isSeed }) => isSeed)
  const keepsSeed = storedSeeds.some(({ address }) => seeds.some((seed) => sameAddress(seed, address)))
  if (!keepsSeed && storedSeeds.length + seeds.length > 0) return true
  const hasExplicitId = nodeId !== undefined && nodeId !== formatAddress(own)
  return hasExplicitId && !members.some(({ address }) => sameAddress(address, own))
}
