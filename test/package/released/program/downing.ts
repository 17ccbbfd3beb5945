/** Every strategy with every option, and a strategy and a lease of the user's own. */
import assert from 'node:assert/strict'
import {
  type DowningEvidence,
  type DowningOptions,
  type DowningStrategy,
  downAll,
  type FileLeaseOptions,
  fileLease,
  indirectVerdict,
  type KeepMajorityOptions,
  type KeepOldestOptions,
  type KeepRefereeOptions,
  keepMajority,
  keepOldest,
  keepReferee,
  type Lease,
  type LeasedStrategy,
  type LeaseMajorityOptions,
  type LeaseReply,
  leaseMajority,
  type MemoryLeaseOptions,
  memoryLease,
  type Observation,
  type ObservedMember,
  type StaticQuorumOptions,
  staticQuorum,
  type UnsafeAutoDownOptions,
  unsafeAutoDown,
} from 'skein'
import { allUp, LONG_MS, next, nodes } from './common.js'

const member = (number: number): ObservedMember => ({
  uid: String(number).repeat(16),
  nodeId: `n${number}`,
  address: { host: `10.0.0.${number}`, port: 1 },
  status: 'up',
  roles: ['worker'],
  upNumber: number,
  reachable: number < 3,
})
const [one, two, three] = [member(1), member(2), member(3)]
/** As users make one to test a strategy. */
const thirdIsGone: Observation = {
  self: one.uid,
  members: [one, two, three],
  accusations: [{ observer: one.uid, subject: three.uid }],
  seenBy: new Set([one.uid, two.uid]),
}

function strategies(lease: Lease): void {
  const [stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs, role] = [10_000, 7500, 5000, 'worker']
  const times: DowningOptions = { stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs }
  const majority: KeepMajorityOptions = {
    stableAfterMs,
    downAllWhenUnstableMs: false,
    downRemovalMarginMs,
    role,
  }
  const oldest: KeepOldestOptions = {
    stableAfterMs,
    downAllWhenUnstableMs,
    downRemovalMarginMs,
    role,
    downIfAlone: true,
  }
  const referee: KeepRefereeOptions = {
    stableAfterMs,
    downAllWhenUnstableMs,
    downRemovalMarginMs,
    address: '10.0.0.1:1',
    downAllIfLessThanNodes: 2,
  }
  const quorum: StaticQuorumOptions = {
    stableAfterMs,
    downAllWhenUnstableMs,
    downRemovalMarginMs,
    role,
    quorumSize: 2,
  }
  const terms: LeaseMajorityOptions = {
    stableAfterMs,
    downAllWhenUnstableMs,
    downRemovalMarginMs,
    role,
    lease,
    acquireDelayMs: 1000,
    releaseAfterMs: 20_000,
  }
  const leased: LeasedStrategy = leaseMajority(terms)
  assert.deepEqual(
    [leased.lease.ttlMs, leased.acquireDelayMs, leased.releaseAfterMs],
    [LONG_MS, 1000, 20_000],
  )
  const auto = unsafeAutoDown({ afterMs: 5000 } satisfies UnsafeAutoDownOptions)
  assert.equal(auto.afterMs, 5000)
  for (const strategy of [
    keepMajority(majority),
    keepOldest(oldest),
    keepReferee(referee),
    staticQuorum(quorum),
    leased,
    auto,
  ])
    assert.equal(strategy.decide(thirdIsGone).decision, 'downUnreachable', strategy.name)
  assert.equal(downAll(times).decide(thirdIsGone).decision, 'downAll')
}

export async function downing(): Promise<void> {
  const inMemory = memoryLease({ ttlMs: LONG_MS } satisfies MemoryLeaseOptions)
  const own: Lease = {
    ttlMs: LONG_MS,
    acquire: (holder, onLost) => inMemory.acquire(holder, onLost),
    renew: (token) => inMemory.renew(token),
    release: (token) => inMemory.release(token),
  }
  for (const lease of [own, fileLease('lease', { ttlMs: LONG_MS } satisfies FileLeaseOptions)]) {
    const reply: LeaseReply = await lease.acquire('n1', (_detail: string) => {})
    assert.ok(reply.granted && (await lease.renew(reply.token)))
    await lease.release(reply.token)
  }
  strategies(own)

  const evidence: DowningEvidence = { rule: 'mine' }
  const mine: DowningStrategy = {
    name: 'mine',
    stableAfterMs: 1000,
    settings: { careful: true },
    downRemovalMarginMs: 0,
    perMember: false,
    caution: () => undefined,
    decide: (observation) => indirectVerdict(observation) ?? { decision: 'downUnreachable', evidence },
  }
  const start = nodes({ downing: mine })
  await using a = await start(1)
  await using b = await start(2)
  await allUp(a, b)
  const decided = next(a, 'downingDecision')
  await b.close()
  assert.deepEqual(
    (await decided).down.map(({ nodeId }) => nodeId),
    ['n2'],
  )
}
