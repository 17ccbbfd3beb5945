/** When a holder aborts its work: after a pause (A5), and while witnesses echo (W3). */
import { expect, test } from 'vitest'
import { HeldLease } from '../../../src/services/authority/protocol/held-lease.js'
import type { Witnesses } from '../../../src/services/authority/protocol/record.js'

/** The process pauses from just after 100 ms until 4500 ms. */
function paused(leaseMs: number) {
  const lease = new HeldLease(
    () => {},
    () => Number.NEGATIVE_INFINITY,
  )
  const grant = (requestedAtMs: number, nowMs: number) =>
    lease.receive(
      { type: 'grant', history: 'one', term: 1, since: 1, requestedAtMs, leaseMs },
      undefined,
      nowMs,
    )
  grant(0, 0)
  lease.awaitRenewal(4500, true)
  return { lease, grant }
}

test('a grant that waited out a pause neither shortens the time for a renewal, nor is valid for longer', () => {
  const { lease, grant } = paused(4600)
  grant(100, 4500)
  expect(lease).toMatchObject({ untilMs: 4700, abortAtMs: 7500 })
})

test('after the renewal, work aborts when its lease ends, however short that is', () => {
  const { lease, grant } = paused(1000)
  grant(4500, 4510)
  expect(lease).toMatchObject({ untilMs: 5500, abortAtMs: 5500 })
})

test.each([
  ['keep the lease', 1, { untilMs: 9600, restsOn: 'old' }],
  ['do not count after the holder was out of the record', 2, { abortAtMs: undefined }],
])('if a grant names a list that has not arrived, the former witnesses %s', (_, since, expected) => {
  const lease = new HeldLease(
    () => {},
    () => 5000,
  )
  const grant = { type: 'grant', history: 'one', term: 1, since: 1, leaseMs: 4600 } as const
  const former = { id: 'old', members: [], limitMs: 30_000, isSample: false }
  lease.receive({ ...grant, requestedAtMs: 0, witnesses: 'old' }, former, 0)
  lease.receive({ ...grant, term: since, since, requestedAtMs: 500, witnesses: 'new' }, undefined, 500)
  expect(lease).toMatchObject({ untilMs: 5100, restsOn: undefined })
  lease.advance(5100)
  expect(lease).toMatchObject(expected)
})

test.each([
  ['have stopped', 15_000, 28_000, undefined],
  ['go on', 10_000, 10_000, 14_600],
  ['have lasted until the limit', 28_000, 28_000, 31_000],
])(
  'after a blocked loop, the time for a renewal depends on the echoes, which %s',
  (_, echoedAtMs, nowMs, abortAtMs) => {
    const lease = new HeldLease(
      () => {},
      () => echoedAtMs,
    )
    const witnesses = { id: 'list', limitMs: 30_000 } as Witnesses
    const grant = {
      type: 'grant',
      history: 'one',
      term: 1,
      since: 1,
      requestedAtMs: 0,
      leaseMs: 4600,
    } as const
    lease.receive({ ...grant, witnesses: 'list' }, witnesses, 0)
    lease.awaitRenewal(nowMs, false)
    lease.advance(nowMs)
    expect(lease.abortAtMs).toBe(abortAtMs)
  },
)
