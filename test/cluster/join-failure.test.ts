/** The error messages of a failed join. */

import { expect, it } from 'vitest'
import { attemptText, joinFailure, SeedOutcomes } from '../../src/cluster/lifecycle/join-failure.js'
import type { TransportEvent } from '../../src/transport/transport.js'
import { aMember } from '../support/members.js'

const [own, a, b] = [aMember(1), aMember(2), aMember(3)]
const attempt = { cluster: 'c', ...own, joinTimeoutMs: 100, outcomes: new SeedOutcomes([]), blockers: [] }
const gated = (
  reason: 'refused' | 'timeout' | 'handshake',
  attempts = 1,
  { address } = a,
): TransportEvent => ({ type: 'gated', address, reason, attempts, retryInMs: 1 })
const locked: TransportEvent = { type: 'refused', address: a.address, by: a.uid, reason: 'unauthenticated' }

it.each<[TransportEvent[], string, string]>([
  [[], 'no answer', 'No response from 127.0.0.1:7002: check its host and the network'],
  [
    [gated('timeout')],
    'no answer in time (1 attempt)',
    'No response from 127.0.0.1:7002: check its host and the network',
  ],
  [
    [gated('timeout'), gated('refused', 2)],
    'connection refused (2 attempts)',
    'No process listens at 127.0.0.1:7002: start it',
  ],
  [
    [
      { ...locked, reason: 'busy' },
      gated('handshake'),
      { type: 'badInput', remote: '127.0.0.1:7002', reason: 'badCrc' },
    ],
    'busy',
    '',
  ],
  [
    [gated('refused'), gated('handshake', 2)],
    'handshake failed (2 attempts)',
    'Check that a node listens at 127.0.0.1:7002, and that all nodes have `tls`, or none',
  ],
  [
    [{ type: 'linkUp', peer: { ...a, bind: b.address }, session: 1, protocolVersion: 2 }],
    'connected, but it did not admit this node',
    'If 127.0.0.1:7002 has not joined a cluster either, run `skein found` there to found one',
  ],
])('gives advice for the latest outcome at a seed (%#)', (events, text, advice) => {
  const outcomes = new SeedOutcomes([own.address, a.address], own.address)
  for (const event of events) outcomes.note(event)
  expect([String(outcomes), outcomes.advice, outcomes.isLockedOut]).toEqual([
    `127.0.0.1:7002: ${text}`,
    advice,
    false,
  ])
})

it('a seed whose certificate is rejected is not reported as silent', () => {
  const outcomes = new SeedOutcomes([a.address])
  outcomes.note({ type: 'badInput', remote: '127.0.0.1:7002', reason: 'unauthenticated' })
  outcomes.note(gated('handshake'))
  expect([String(outcomes), outcomes.isLockedOut]).toEqual([
    expect.stringContaining('its certificate is refused'),
    true,
  ])
})

it('names the rejected certificate and the reason', () => {
  const outcomes = new SeedOutcomes([a.address, b.address])
  const reason = 'unauthenticated'
  outcomes.note({ type: 'badInput', remote: '127.0.0.1:7002', reason, certificate: 'wrongName' })
  outcomes.note({ type: 'refused', address: b.address, by: b.uid, reason, ownCertificate: 'expired' })
  expect(String(outcomes)).toMatch(
    /7002: its certificate does not name .*: the certificate of this node has expired/,
  )
  expect(outcomes.isLockedOut).toBe(true)
})

it('gives no other advice if all reached seeds reject the secret', () => {
  const outcomes = new SeedOutcomes([a.address, b.address])
  const advised = [locked, gated('refused', 1, b)].map((event) => {
    outcomes.note(event)
    return joinFailure({ ...attempt, outcomes }, 'joinTimeout', '').message.includes('its own seeds')
  })
  expect(advised).toEqual([false, true])
})

it.each([
  ['clusterFull', 'ERR_SKEIN_JOIN_REFUSED', true, 'remove members or metadata'],
  ['notTheOwner', 'ERR_SKEIN_IDENTITY', false, 'different nodeId'],
  ['constructor', 'ERR_SKEIN_JOIN_REFUSED', false, ': constructor'],
])('a refusal as %s is %s', (detail, code, retryable, end) => {
  const error = joinFailure(attempt, 'joinRefused', detail)
  expect(error).toMatchObject({ code, retryable })
  expect([attemptText(error).endsWith(end), attemptText(detail)]).toEqual([true, detail])
})

it('remembers nothing about an address that is no seed', () => {
  const outcomes = new SeedOutcomes([a.address])
  for (const { address } of [a, b]) outcomes.note({ ...locked, address })
  expect([a, b].map(({ address }) => outcomes.isRefusing(address))).toEqual([true, false])
})
