/**
 * Validates a member's options, applies defaults and records the origin of each value. It has no side
 * effects, so invalid options fail before anything starts. Defaults must obey the rules too.
 */
import {
  abortSignal,
  addressList,
  type Check,
  flag,
  integer,
  listOf,
  logger,
  oneOf,
  orNever,
  text,
} from '../../base/options/checks.js'
import { DefaultLogger } from '../../base/options/default-logger.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import type { OptionOrigin } from '../../base/options/types.js'
import { keepMajority } from '../../membership/downing/strategies/keep-majority.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import { MACHINE_DEFAULTS } from '../../membership/model/settings.js'
import { readMessaging } from '../../messaging/check-options.js'
import { TRANSPORT_LIMITS } from '../../transport/limits.js'
import {
  oneSecret,
  readAddresses,
  readAdmission,
  readDial,
  readHeartbeat,
  readTransport,
} from '../../transport/network-options.js'
import { deriveHeartbeat, readTargets, resolveDetection } from '../detection/targets.js'
import { downingStrategy } from './check-downing.js'
import { appVersion, compatibility, metadata, role, roleCounts } from './checks.js'
import type { MemberOptions, NodeOptionName, ResolvedOptions } from './member-options.js'
import { configurationOf } from './shared-config.js'
import { readSite } from './site.js'

/** Whether `auto` would run on the native transport here. */
export type NativeProbe = () => boolean

export interface Resolution {
  readonly options: ResolvedOptions
  /** By dotted path, as in `heartbeat.intervalMs`. */
  readonly origins: ReadonlyMap<string, OptionOrigin>
}

const HOUR_MS = 3_600_000

export const OPTION_NAMES = namesOf<MemberOptions & Record<NodeOptionName, unknown>>({
  name: true,
  listen: true,
  advertise: true,
  nodeId: true,
  seeds: true,
  roles: true,
  zone: true,
  host: true,
  dataCenter: true,
  dataCenterContacts: true,
  appVersion: true,
  metadata: true,
  minMembers: true,
  minMembersByRole: true,
  compatibility: true,
  compatibilityCheck: true,
  downing: true,
  transport: true,
  unixSockets: true,
  heartbeat: true,
  detection: true,
  dial: true,
  secret: true,
  nodeSecret: true,
  tls: true,
  messaging: true,
  aggregation: true,
  observersMax: true,
  maxLoopStallMs: true,
  seedNodeTimeoutMs: true,
  joinTimeoutMs: true,
  foundAloneAfterMs: true,
  onOtherCluster: true,
  rejoin: true,
  weaklyUpAfterMs: true,
  fenceAfterMs: true,
  rollCallTimeoutMs: true,
  signal: true,
  logger: true,
  management: true,
  bootstrap: true,
  dataDir: true,
  snapshots: true,
  acceptOlderSnapshots: true,
  arbiter: true,
  failoverAfterMs: true,
  setup: true,
})

/** Validates and completes `options`. Throws `InvalidOptionError` for the first fault found. */
export function resolveOptions(options: MemberOptions, nativeAvailable: NativeProbe): Resolution {
  const origins = new Map<string, OptionOrigin>()
  const reader = new Reader(options, '', OPTION_NAMES, origins)
  requireNameAndAddress(reader)
  const name = reader.required('name', text(TRANSPORT_LIMITS.clusterNameBytesMax))
  const addresses = readAddresses(reader)
  const seeds = reader.optional('seeds', seedList, undefined, 'derived')
  const roles = reader.optional('roles', roleList, [])
  const downing = reader.optional('downing', downingStrategy, keepMajority())
  const { secrets, tls } = readAdmission(reader)
  const transport = readTransport(reader)
  const onLoop = transport === 'net' || (transport === 'auto' && !nativeAvailable())
  const aggregation: ResolvedOptions['aggregation'] = reader.optional(
    'aggregation',
    oneOf(['quorum', 'any']),
    MACHINE_DEFAULTS.aggregation,
  )
  const observersMax = reader.optional('observersMax', integer(1, 100), MACHINE_DEFAULTS.observersMax)
  const beats = readBeats(reader, { onLoop, aggregation, observersMax }, origins)
  const joinTimeoutMs = reader.optional(
    'joinTimeoutMs',
    integer(100, HOUR_MS),
    MACHINE_DEFAULTS.joinTimeoutMs,
  )
  const dial = readDial(reader, seeds && joinTimeoutMs)
  const resolved: ResolvedOptions = {
    name,
    ...addresses,
    seeds,
    roles,
    ...readSite(reader, roles),
    appVersion: reader.optional('appVersion', appVersion, MACHINE_DEFAULTS.appVersion),
    metadata: reader.optional('metadata', metadata, MACHINE_DEFAULTS.metadata),
    minMembers: reader.optional(
      'minMembers',
      integer(1, CORE_LIMITS.membersMax),
      MACHINE_DEFAULTS.minMembers,
    ),
    minMembersByRole: reader.optional('minMembersByRole', roleCounts, MACHINE_DEFAULTS.minMembersByRole),
    compatibility: reader.optional('compatibility', compatibility, {}),
    compatibilityCheck: reader.optional('compatibilityCheck', oneOf(['enforce', 'warn']), 'enforce'),
    downing,
    transport,
    unixSockets: reader.optional('unixSockets', flag, true),
    ...beats,
    dial,
    secrets,
    nodeSecret: readNodeSecret(reader),
    tls,
    messaging: readMessaging(reader),
    aggregation,
    joinTimeoutMs,
    limitsForming: reader.given('joinTimeoutMs'),
    isSilenceGiven: SILENCE_OPTIONS.some((key) => origins.get(`heartbeat.${key}`) === 'given'),
    foundAloneAfterMs: reader.optional(
      'foundAloneAfterMs',
      orNever(integer(100, HOUR_MS)),
      MACHINE_DEFAULTS.foundAloneAfterMs,
    ),
    ...readEnds(reader),
    ...readTimes(reader, { downing, heartbeat: beats.heartbeat, joinTimeoutMs }),
    signal: reader.optional('signal', abortSignal, undefined),
    logger: reader.optional('logger', logger, new DefaultLogger()),
  }
  checkDetection(resolved)
  checkTimeouts(resolved)
  // Called only for its check that the shared settings fit the protocol's limits.
  configurationOf(resolved)
  return { options: resolved, origins }
}

const SILENCE_OPTIONS = ['intervalMs', 'acceptablePauseMs', 'phiThreshold', 'minStdDeviationMs'] as const

/** Reads the options that control how membership ends. */
function readEnds(reader: Reader): Pick<ResolvedOptions, 'onOtherCluster' | 'rejoin'> {
  return {
    onOtherCluster: reader.optional('onOtherCluster', oneOf(['join', 'tell']), 'join'),
    rejoin: reader.optional('rejoin', flag, true),
  }
}

/** `optionsFromEnv` cannot require these two, because it also serves transports. */
function requireNameAndAddress(reader: Reader): void {
  if (!reader.given('name'))
    throw new InvalidOptionError('name', undefined, 'the cluster name (SKEIN_CLUSTER for optionsFromEnv)')
  if (!reader.given('listen'))
    throw new InvalidOptionError(
      'listen',
      undefined,
      "an address such as '127.0.0.1:7355' (SKEIN_LISTEN for optionsFromEnv)",
    )
}

/** Requires an explicit `nodeId`, because a secret cannot protect an ID that changes on each start. */
function readNodeSecret(reader: Reader): Uint8Array | undefined {
  const secret = reader.optional('nodeSecret', oneSecret, undefined)
  if (secret !== undefined && !reader.given('nodeId'))
    throw new InvalidOptionError('nodeId', undefined, 'an explicit ID, which nodeSecret requires')
  return secret
}

/** Reads the heartbeat and observer settings, or derives them from the `detection` targets. */
function readBeats(
  reader: Reader,
  {
    onLoop,
    aggregation,
    observersMax,
  }: Pick<ResolvedOptions, 'aggregation' | 'observersMax'> & { onLoop: boolean },
  origins: Map<string, OptionOrigin>,
): Pick<ResolvedOptions, 'heartbeat' | 'detection' | 'observersMax'> {
  const heartbeat = readHeartbeat(reader, onLoop)
  const targets = readTargets(reader)
  if (targets === undefined) return { heartbeat, detection: undefined, observersMax }
  const detection = resolveDetection(targets, {
    policy: aggregation,
    observersMax: reader.given('observersMax') ? observersMax : undefined,
    echoEvery: heartbeat.echoEvery,
    onLoop,
  })
  const { setting } = detection
  if (!reader.given('observersMax')) origins.set('observersMax', 'derived')
  return {
    heartbeat: deriveHeartbeat(heartbeat, setting, origins),
    detection,
    observersMax: setting.observers,
  }
}

/** Reads the timeouts whose defaults depend on other options. */
function readTimes(
  reader: Reader,
  { downing, heartbeat, joinTimeoutMs }: Pick<ResolvedOptions, 'downing' | 'heartbeat' | 'joinTimeoutMs'>,
): Pick<
  ResolvedOptions,
  'maxLoopStallMs' | 'seedNodeTimeoutMs' | 'weaklyUpAfterMs' | 'fenceAfterMs' | 'rollCallTimeoutMs'
> {
  return {
    maxLoopStallMs: readWithDerivedDefault(
      reader,
      'maxLoopStallMs',
      integer(1000, HOUR_MS),
      MACHINE_DEFAULTS.maxLoopStallMs,
      (base) => Math.max(base, 2 * heartbeat.stalledAfterMs),
    ),
    seedNodeTimeoutMs: readWithDerivedDefault(
      reader,
      'seedNodeTimeoutMs',
      integer(10, HOUR_MS),
      MACHINE_DEFAULTS.seedNodeTimeoutMs,
      (base) => Math.min(base, Math.floor(joinTimeoutMs / 2)),
    ),
    weaklyUpAfterMs: reader.optional(
      'weaklyUpAfterMs',
      integer(0, HOUR_MS),
      MACHINE_DEFAULTS.weaklyUpAfterMs,
    ),
    fenceAfterMs: readWithDerivedDefault(
      reader,
      'fenceAfterMs',
      integer(TRANSPORT_LIMITS.selfPauseMs, HOUR_MS),
      MACHINE_DEFAULTS.fenceAfterMs,
      (base) => (downing.stableAfterMs === 0 ? base : Math.min(base, downing.stableAfterMs)),
    ),
    rollCallTimeoutMs: readWithDerivedDefault(
      reader,
      'rollCallTimeoutMs',
      integer(10, 60_000),
      MACHINE_DEFAULTS.rollCallTimeoutMs,
      (base) => (downing.stableAfterMs === 0 ? base : Math.min(base, Math.floor(downing.stableAfterMs / 4))),
    ),
  }
}

/** Reads an option whose default is `derive(base)`. Its origin is `derived` if that differs from `base`. */
function readWithDerivedDefault(
  reader: Reader,
  key: string,
  check: Check<number>,
  base: number,
  derive: (base: number) => number,
): number {
  const derived = derive(base)
  return reader.optional(key, check, derived, derived === base ? 'default' : 'derived')
}

const seedList = addressList(1, CORE_LIMITS.seedsMax)
const roleList = listOf(role, 0, CORE_LIMITS.rolesPerMemberMax, (name) => name)

// Cross-option validation. Each rule names the option to change and explains the constraint. The rules receive
// the resolved options, so explicit values are also checked against defaults.

/** Throws `InvalidOptionError` for the first rule of failure detection that does not hold. */
function checkDetection({ heartbeat, detection, maxLoopStallMs }: ResolvedOptions): void {
  const { intervalMs, acceptablePauseMs, stalledAfterMs, freezeToleranceMs = 0 } = heartbeat
  if (acceptablePauseMs < intervalMs) {
    const expected = `at least heartbeat.intervalMs (${intervalMs}): a single lost heartbeat must not cause a suspicion`
    throw new InvalidOptionError('heartbeat.acceptablePauseMs', acceptablePauseMs, expected)
  }
  if (stalledAfterMs < intervalMs) {
    const expected = `at least heartbeat.intervalMs (${intervalMs}): the event loop is sampled once per heartbeat`
    throw new InvalidOptionError('heartbeat.stalledAfterMs', stalledAfterMs, expected)
  }
  if (maxLoopStallMs <= stalledAfterMs) {
    const expected = `more than heartbeat.stalledAfterMs (${stalledAfterMs}): a member must be reported as stalled before it becomes unreachable`
    throw new InvalidOptionError('maxLoopStallMs', maxLoopStallMs, expected)
  }
  if (detection !== undefined && freezeToleranceMs > detection.targets.detectWithinMs) {
    const expected = `at most detection.detectWithinMs (${detection.targets.detectWithinMs}): a frozen member would be detected too late. Set only one of the two`
    throw new InvalidOptionError('heartbeat.freezeToleranceMs', freezeToleranceMs, expected)
  }
  if (freezeToleranceMs > maxLoopStallMs) {
    const expected = `at most maxLoopStallMs (${maxLoopStallMs}): any stalled member becomes unreachable after that time`
    throw new InvalidOptionError('heartbeat.freezeToleranceMs', freezeToleranceMs, expected)
  }
}

/** The same for the times of dialling, joining and downing. */
function checkTimeouts(options: ResolvedOptions): void {
  const { seeds, dial, downing, joinTimeoutMs, seedNodeTimeoutMs, rollCallTimeoutMs } = options
  const { backoffMinMs, backoffMaxMs, backoffWatchedMaxMs } = dial
  const atLeastMin = `at least dial.backoffMinMs (${backoffMinMs})`
  if (backoffWatchedMaxMs < backoffMinMs)
    throw new InvalidOptionError('dial.backoffWatchedMaxMs', backoffWatchedMaxMs, atLeastMin)
  if (backoffMaxMs < backoffMinMs) throw new InvalidOptionError('dial.backoffMaxMs', backoffMaxMs, atLeastMin)
  if (backoffMaxMs < backoffWatchedMaxMs) {
    const expected = `at least dial.backoffWatchedMaxMs (${backoffWatchedMaxMs}): watched peers are dialled no less often`
    throw new InvalidOptionError('dial.backoffMaxMs', backoffMaxMs, expected)
  }
  if (seedNodeTimeoutMs >= joinTimeoutMs) {
    const expected = `less than joinTimeoutMs (${joinTimeoutMs}): a node would give up before its seeds may found a cluster`
    throw new InvalidOptionError('seedNodeTimeoutMs', seedNodeTimeoutMs, expected)
  }
  if (seeds !== undefined && dial.connectTimeoutMs >= joinTimeoutMs) {
    const expected = `less than joinTimeoutMs (${joinTimeoutMs}): one dead seed would use up the whole time`
    throw new InvalidOptionError('dial.connectTimeoutMs', dial.connectTimeoutMs, expected)
  }
  if (downing.stableAfterMs !== 0 && rollCallTimeoutMs >= downing.stableAfterMs / 2) {
    const expected = `less than half of downing.stableAfterMs (${downing.stableAfterMs}): a strategy must not decide before the roll call has finished`
    throw new InvalidOptionError('rollCallTimeoutMs', rollCallTimeoutMs, expected)
  }
}
