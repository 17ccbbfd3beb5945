/**
 * Whole messages as the core may build them: every list, every enum value, names of any script, counters at
 * their edges.
 */
import fc from 'fast-check'
import { NO_UID, type Uid } from '../../src/base/address.js'
import { CORE_LIMITS } from '../../src/membership/model/limits.js'
import type { Message } from '../../src/membership/model/messages.js'
import {
  type BroadcastsEntry,
  type Delta,
  DOWN_REASONS,
  type JoinRefusal,
  MEMBER_STATUSES,
  type MemberEntry,
  type MetadataEntry,
  NOTICES,
  type PresenceEntry,
  type RowsEntry,
} from '../../src/membership/model/model.js'
import { WIRE_LIMITS } from '../../src/wire/limits.js'

const counter = (min: number): fc.Arbitrary<number> =>
  fc.oneof(
    fc.integer({ min, max: 50 }),
    fc.integer({ min, max: WIRE_LIMITS.counterMax }),
    fc.constant(WIRE_LIMITS.counterMax),
  )

export const uids: fc.Arbitrary<Uid> = fc
  .bigInt({ min: 1n, max: 0xffff_ffff_ffff_ffffn })
  .map((value) => value.toString(16).padStart(16, '0'))

/** Well-formed text whose UTF-8 is 1 to `bytesMax` bytes; mostly the names people give to machines. */
function name(bytesMax: number): fc.Arbitrary<string> {
  const fits = (text: string): boolean => text !== '' && Buffer.byteLength(text) <= bytesMax
  return fc.oneof(
    { weight: 6, arbitrary: fc.nat(9999).map((n) => `node-${n}`) },
    { weight: 1, arbitrary: fc.string({ unit: 'binary', minLength: 1, maxLength: 40 }).filter(fits) },
    {
      weight: 1,
      arbitrary: fc.constantFrom('x'.repeat(bytesMax), '\ufeffmarked', '0', 'é'.repeat(bytesMax >> 1)),
    },
  )
}

/** A name that starts with a control character would be a label. */
const role = name(CORE_LIMITS.roleBytesMax).filter((text) => text >= ' ')

const roles = fc.oneof(
  fc.array(role, { maxLength: 3 }),
  fc.constant(Array.from({ length: CORE_LIMITS.rolesPerMemberMax }, (_, i) => `role-${i}`)),
)

function member(uid: Uid, pool: readonly Uid[]): fc.Arbitrary<MemberEntry> {
  const life = fc.oneof(
    fc.record({
      status: fc.constantFrom(...MEMBER_STATUSES.slice(0, -1)),
      cause: fc.constant('none' as const),
    }),
    fc.record({
      status: fc.constant('removed' as const),
      cause: fc.constantFrom('left' as const, 'downed' as const),
    }),
  )
  const rest = fc.record({
    uid: fc.constant(uid),
    nodeId: name(CORE_LIMITS.nodeIdBytesMax),
    address: fc.record({ host: name(CORE_LIMITS.hostBytesMax), port: fc.integer({ min: 1, max: 65_535 }) }),
    roles,
    appVersion: fc.oneof(fc.constant(''), name(CORE_LIMITS.appVersionBytesMax)),
    upNumber: counter(0),
    downReason: fc.constantFrom(...DOWN_REASONS),
    origin: fc.constantFrom(...pool),
    seq: counter(1),
  })
  return fc.tuple(rest, life).map(([own, lived]) => ({ ...own, ...lived }))
}

function rowsOf(observer: Uid, pool: readonly Uid[]): fc.Arbitrary<RowsEntry> {
  const others = pool.filter((uid) => uid !== observer)
  return fc.record({
    observer: fc.constant(observer),
    seq: counter(1),
    rollCall: counter(0),
    rows: fc.subarray(others).chain((subjects) =>
      fc.tuple(
        ...subjects.map((subject) =>
          fc.record({
            subject: fc.constant(subject),
            status: fc.constantFrom('stalled' as const, 'unreachable' as const),
            quarantine: fc.constantFrom('none' as const, 'deathWatch' as const, 'operator' as const),
          }),
        ),
      ),
    ),
  })
}

const digest = fc.record({ high: counter(0), low: counter(0) })
/** 0 stands for none. */
const viewDigest = digest.filter(({ high, low }) => high + low > 0)
const lineage = fc.record({ generation: counter(0), founder: uids, peak: counter(0) })
const address = fc.record({ host: name(CORE_LIMITS.hostBytesMax), port: fc.integer({ min: 1, max: 65_535 }) })

/** Omits an absent field instead of setting it to undefined. */
function optional<K extends string, V>(
  key: K,
  value: fc.Arbitrary<V>,
): fc.Arbitrary<{ readonly [key in K]?: V }> {
  return fc.option(value, { nil: undefined }).map((some) => {
    return (some === undefined ? {} : { [key]: some }) as { readonly [key in K]?: V }
  })
}

function presence(uid: Uid, pool: readonly Uid[]): fc.Arbitrary<PresenceEntry> {
  const report = fc.oneof(
    fc.constant({ reportNumber: 0, reportLeader: NO_UID }),
    fc.record({ reportNumber: counter(1), reportLeader: fc.constantFrom(...pool) }),
  )
  const rest = fc.record({
    uid: fc.constant(uid),
    seq: counter(1),
    rollCall: counter(0),
    cut: counter(0),
    exitConfirmed: fc.boolean(),
    shuttingDown: fc.boolean(),
    floor: fc.constantFrom(NO_UID, ...pool),
  })
  return fc
    .tuple(rest, report, optional('view', viewDigest), optional('hasRecord', fc.constant(true as const)))
    .map(([own, reported, announced, record]) => ({
      ...own,
      ...reported,
      ...announced,
      ...record,
    }))
}

function metadata(uid: Uid): fc.Arbitrary<MetadataEntry> {
  const value = fc.oneof(fc.constant(''), name(CORE_LIMITS.metadataValueBytesMax))
  const pairs = fc.uniqueArray(fc.tuple(name(CORE_LIMITS.metadataKeyBytesMax), value), {
    maxLength: 4,
    selector: ([key]) => key,
  })
  const sorted = pairs.map((all) => all.sort(([a], [b]) => (a < b ? -1 : 1)))
  return fc.record({ uid: fc.constant(uid), seq: counter(1), metadata: sorted })
}

function broadcasts(uid: Uid): fc.Arbitrary<BroadcastsEntry> {
  const one = fc.record({
    name: name(CORE_LIMITS.broadcastNameBytesMax),
    bytes: fc.uint8Array({ maxLength: 20 }),
  })
  return fc.record({
    uid: fc.constant(uid),
    seq: counter(1),
    sent: counter(4),
    broadcasts: fc.array(one, { maxLength: 4 }),
  })
}

/** One entry for each of a subset of `pool`. */
function entriesOf<T>(
  pool: readonly Uid[],
  entry: (uid: Uid, pool: readonly Uid[]) => fc.Arbitrary<T>,
): fc.Arbitrary<T[]> {
  return fc.shuffledSubarray([...pool]).chain((chosen) => fc.tuple(...chosen.map((uid) => entry(uid, pool))))
}

function bytes(length: number): fc.Arbitrary<Uint8Array> {
  return fc.uint8Array({ minLength: length, maxLength: length })
}

const uidPool = fc.uniqueArray(uids, { minLength: 1, maxLength: 8 })

const agreements = (
  pool: readonly Uid[],
): fc.Arbitrary<Pick<Delta, 'settled' | 'lineage' | 'yieldsTo' | 'yieldsBy'>> =>
  fc
    .tuple(
      optional('settled', fc.shuffledSubarray([...pool], { minLength: 1 })),
      optional('lineage', lineage),
      optional('yieldsBy', fc.constantFrom(...pool)),
      optional('yieldsTo', fc.array(address, { minLength: 1, maxLength: 3 })),
    )
    .map((parts) => Object.assign({}, ...parts))

export const deltas: fc.Arbitrary<Delta> = uidPool.chain((pool) =>
  fc
    .tuple(
      fc.record({
        members: entriesOf(pool, member),
        rows: entriesOf(pool, rowsOf),
        presences: entriesOf(pool, presence),
        metadata: entriesOf(pool, metadata),
        broadcasts: entriesOf(pool, broadcasts),
        vector: entriesOf(pool, (uid) => fc.tuple(fc.constant(uid), counter(1))),
      }),
      agreements(pool),
    )
    .map(([entries, agreement]) => ({ ...entries, ...agreement })),
)

export const messages: fc.Arbitrary<Message> = fc.oneof(
  fc.constantFrom<Message>(
    { type: 'initJoin' },
    { type: 'initJoin', isAboutToFound: true },
    { type: 'initJoin', predecessor: '0123456789abcdef' },
    { type: 'initJoinAck' },
    { type: 'initJoinAck', founder: '62f3f95a000975ba' },
    {
      type: 'initJoinAck',
      members: [
        { nodeId: 0, address: 0 },
        { nodeId: 2 ** 32 - 1, address: 1 },
      ],
      isShuttingDown: true,
    },
    { type: 'follow' },
    { type: 'unfollow' },
    { type: 'initJoinNack', reason: 'notJoined' },
    { type: 'initJoinNack', reason: 'closing' },
    { type: 'joinPending', reason: 'verifying' },
    { type: 'joinPending', reason: 'replacing' },
  ),
  fc
    .tuple(optional('lineage', lineage), optional('configuration', digest), optional('leader', address))
    .map((parts) => Object.assign({ type: 'initJoinAck' as const }, ...parts)),
  fc
    .tuple(optional('named', fc.oneof(uids, fc.constant(NO_UID))), optional('remembers', fc.constant(true)))
    .map(([named, remembers]) => ({
      type: 'initJoinNack' as const,
      reason: 'notJoined' as const,
      ...named,
      ...remembers,
    })),
  fc
    .tuple(
      optional('above', uids),
      fc.record({
        type: fc.constant('joinRefused' as const),
        reason: fc.constantFrom<JoinRefusal>(
          'duplicateNodeId',
          'olderIncarnation',
          'removedIncarnation',
          'uidCollision',
          'addressInUse',
          'clusterFull',
          'incompatibleConfiguration',
          'shuttingDown',
          'notTheOwner',
        ),
        configuration: fc.array(name(CORE_LIMITS.configurationLineBytesMax), { maxLength: 3 }),
      }),
    )
    .map(([above, refusal]) => ({ ...refusal, ...above })),
  fc.record({
    type: fc.constant('join' as const),
    request: fc.record({
      roles,
      appVersion: fc.constantFrom('', '1.2.3'),
      configuration: fc.option(fc.record({ high: counter(0), low: counter(0) }), { nil: undefined }),
      proof: fc.option(fc.record({ publicKey: bytes(32), signature: bytes(64) }), { nil: undefined }),
    }),
  }),
  fc.record({
    type: fc.constant('system' as const),
    number: counter(1),
    notice: fc.constantFrom(...NOTICES),
  }),
  fc.record({ type: fc.constant('systemAck' as const), number: counter(1) }),
  fc
    .record({ high: counter(0), low: counter(0), number: counter(0), isQuestion: fc.boolean() })
    .map(({ high, low, number, isQuestion }) => ({
      ...{ type: 'digest' as const, high, low },
      ...(number > 0 && (isQuestion ? { asks: number } : { answers: number })),
      ...(high % 2 === 1 && { isLazy: true, rollCallHash: high }),
    })),
  deltas.map((state) => ({
    type: 'welcome' as const,
    state,
    ...(state.members[1] && { date: state.members[1].uid }),
  })),
  deltas.map((delta) => ({ type: 'gossip' as const, delta })),
  fc
    .tuple(deltas, counter(1), fc.uint8Array({ minLength: 1 }), fc.boolean())
    .map(([delta, number, bits, isWelcome]) => {
      const calls = [
        { number, bits },
        { number: 1, bits: bits.toReversed() },
      ]
      const rollCalls = { members: { high: number, low: 7 }, calls }
      return isWelcome
        ? { type: 'welcome' as const, state: delta, rollCalls }
        : { type: 'gossip' as const, delta, rollCalls }
    }),
  fc.tuple(deltas, fc.boolean()).map(([{ vector }, reply]) => ({
    type: 'vector' as const,
    vector,
    floor: vector[0]?.[0] ?? NO_UID,
    reply,
  })),
)
