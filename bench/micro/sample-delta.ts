/** A realistic cluster state as one delta, as sent to a joiner or after a partition heals. */
import { makeUid, NO_UID } from '../../src/base/address.js'
import type { Delta } from '../../src/membership/model/model.js'

const STARTED_AT_MS = 1_700_000_000_000

/** `count` members on distinct hosts. Every 50th has two reachability records about others. */
export function sampleDelta(count: number): Delta {
  const uids = Array.from({ length: count }, (_, i) =>
    makeUid(STARTED_AT_MS + i * 7919, (i * 2_654_435) & 0x3fffff),
  )
  const at = (i: number): string => uids[i % count] as string
  return {
    members: uids.map((uid, i) => ({
      uid,
      nodeId: `orders-${i}`,
      address: { host: `10.${i >> 8}.${i & 255}.17`, port: 7355 },
      roles: i % 3 === 0 ? ['api'] : ['worker', 'gpu'],
      appVersion: '1.4.2',
      status: 'up',
      upNumber: i + 1,
      cause: 'none',
      downReason: 'none',
      origin: at(i >> 5),
      seq: i + 3,
    })),
    rows: uids
      .filter((_, i) => i % 50 === 0)
      .map((observer, i) => ({
        observer,
        seq: i + 1,
        rollCall: 4,
        rows: [
          { subject: at(i * 50 + 1), status: 'unreachable', quarantine: 'none' },
          { subject: at(i * 50 + 2), status: 'stalled', quarantine: 'none' },
        ],
      })),
    presences: uids.map((uid, i) => ({
      uid,
      seq: i + 2,
      rollCall: 4,
      cut: i === 0 ? 9 : 0,
      reportNumber: 9,
      reportLeader: at(0),
      exitConfirmed: false,
      shuttingDown: false,
      floor: NO_UID,
    })),
    metadata: [],
    broadcasts: [],
    vector: uids.map((uid, i) => [uid, i + 3] as const),
  }
}
