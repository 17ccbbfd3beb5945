/**
 * A node whose clock was wrong can still join: it retries with a uid above the one that the members report.
 */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { RejoinPolicy } from '../../src/cluster/lifecycle/rejoin-policy.js'
import type { Membership } from '../../src/cluster/membership.js'
import { waitFor } from '../support/wait.js'
import { Nodes } from './support.js'

const HOUR_MS = 3_600_000

const nodes = new Nodes('net')
afterEach(async () => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  await nodes.end()
})

/** Joins with fresh modules, like another process that knows none of this process's uids. */
async function joinElsewhere(nodeId: string, seed: Membership, options = {}): Promise<Membership> {
  vi.resetModules()
  const { joinAsMember } = await import('../../src/cluster/join-as-member.js')
  return joinAsMember({ ...nodes.options([seed]), nodeId, ...options })
}

it('a node joins on its first attempt after its clock is set back by an hour', async () => {
  const a = await nodes.join({ nodeId: 'a' })
  const now = Date.now
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + HOUR_MS)
  const ahead = await joinElsewhere('b', a)
  const { uid } = ahead.self
  clock.mockRestore()
  await ahead.leave()
  await waitFor(() => a.state.members.length === 1)
  const beganMs = performance.now()
  const again = await joinElsewhere('b', a)
  expect(again.self.status).toBe('up')
  expect(again.self.uid > uid).toBe(true)
  expect(performance.now() - beganMs).toBeLessThan(5000)
  await again.leave()
  // Later joins are admitted too.
  const once = await joinElsewhere('b', a)
  await once.close()
})

const refused = { reason: 'joinRefused', detail: 'olderIncarnation' } as const
const outsider = { memberForMs: undefined, hasJoined: false }

describe('a node that is refused as an older incarnation', () => {
  it('retries above the reported uid, a bounded number of times', () => {
    const comebacks = new RejoinPolicy(false, () => 0)
    const next = { above: '00000000000000aa' }
    for (let i = 0; i < 16; i++)
      expect(comebacks.after({ ...refused, next }, outsider)).toMatchObject({ delayMs: 0, ...next })
    expect(comebacks.after({ ...refused, next }, outsider)).toBeUndefined()
  })
})

describe('a node that was a member', () => {
  const member = { memberForMs: 60_000, hasJoined: true }
  const outside = { memberForMs: undefined, hasJoined: true }
  const timeout = { reason: 'closed', detail: '', error: new Error('no answer') } as const

  it('keeps trying to rejoin with exponential backoff', () => {
    const comebacks = new RejoinPolicy(true, () => 0)
    expect(comebacks.after({ reason: 'downed', detail: '' }, member)?.delayMs).toBe(0)
    const delaysMs = Array.from({ length: 9 }, () => comebacks.after(timeout, outside)?.delayMs)
    expect(delaysMs).toEqual([500, 1000, 2000, 4000, 8000, 16_000, 30_000, 30_000, 30_000])
    // A long membership resets the backoff.
    expect(comebacks.after({ reason: 'quarantined', detail: '' }, member)?.delayMs).toBe(0)
  })

  it('rejoins without the option only if its cluster yielded', () => {
    const comebacks = new RejoinPolicy(false, () => 0)
    for (const reason of ['left', 'downed', 'quarantined', 'closed'] as const)
      expect(comebacks.after({ reason, detail: '' }, member)).toBeUndefined()
    const seeds = [{ host: 'b', port: 1 }]
    expect(comebacks.after({ reason: 'yielded', detail: '', next: { seeds } }, member)).toMatchObject({
      delayMs: 0,
      firstSeeds: seeds,
    })
    expect(comebacks.after(timeout, outside)?.delayMs).toBe(500)
  })

  it('stops after a permanent refusal or a broken invariant', () => {
    const comebacks = new RejoinPolicy(true, () => 0)
    const duplicate = { reason: 'joinRefused', detail: 'duplicateNodeId' } as const
    // At first, the duplicate may be its own previous incarnation.
    for (let i = 0; i < 3; i++) expect(comebacks.after(duplicate, outside)).toBeDefined()
    expect(comebacks.after(duplicate, outside)).toBeUndefined()
    expect(comebacks.after({ ...timeout, isFault: true }, outside)).toBeUndefined()
  })
})
