/** The lease renewer with a lease that responds late or never. */
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import { Deferred } from '../../../src/base/time/deferred.js'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import type { Lease, LeaseReply } from '../../../src/cluster/lease/lease.js'
import { LeaseRenewer } from '../../../src/cluster/lease/lease-renewer.js'
import type { LeaseAnswer } from '../../../src/membership/model/machine-io.js'

type Note = readonly string[] | undefined

function rig(ttlMs = 3000) {
  const clock = new VirtualClock()
  const answers: LeaseAnswer[] = []
  const lease = {
    ttlMs,
    acquire: vi.fn<Lease['acquire']>(async () => ({ granted: true, token: 7 })),
    renew: vi.fn<Lease['renew']>(async () => true),
    release: vi.fn<Lease['release']>(() => Promise.reject(new Error('no route'))),
    note: vi.fn(async (_: number, removed: readonly string[]): Promise<Note> => ['old', ...removed]),
  }
  const renewer = new LeaseRenewer(lease, 'me', clock, (answer) => answers.push(answer))
  const run = async (ms = 0) => {
    await turn()
    for (let left = ms; left > 0; left -= 100) {
      clock.runFor(Math.min(left, 100))
      await turn()
    }
  }
  const acquire = () => {
    renewer.acquire()
    return run()
  }
  return {
    clock,
    answers,
    lease,
    renewer,
    run,
    acquire,
    outcomes: () => answers.map(({ outcome }) => outcome).join(),
  }
}

const FAILURES: [string, () => Promise<Note>, number][] = [
  ['is refused', async () => undefined, 0],
  ['fails', () => Promise.reject(new Error('disk')), 0],
  ['never comes', () => new Promise(() => {}), 5000],
]

it('a grant includes the removed members, and lasts while it is renewed', async () => {
  const { renewer, lease, answers, run, acquire, clock } = rig()
  await acquire()
  renewer.note(['new'])
  await run(10_000)
  expect(answers).toEqual([
    { outcome: 'granted', token: 7, removed: ['old'] },
    { outcome: 'noted', removed: ['old', 'new'] },
  ])
  expect(lease.renew).toHaveBeenCalledTimes(10)
  renewer.release()
  renewer.release()
  expect([lease.release.mock.calls, clock.nextEventMs()]).toEqual([[[7]], undefined])
})

describe.each(FAILURES)('a note that %s', (_, note, ms) => {
  it('invalidates a grant', async () => {
    const { lease, outcomes, run, acquire, clock } = rig()
    lease.note.mockImplementation(note)
    await acquire()
    await run(ms)
    expect([outcomes(), clock.nextEventMs()]).toEqual(['refused', undefined])
    expect(lease.release.mock.calls).toEqual([[7]])
  })

  it('loses the lease', async () => {
    const { renewer, lease, outcomes, run, acquire, clock } = rig()
    await acquire()
    lease.note.mockImplementation(note)
    renewer.note(['new'])
    await run(ms)
    expect([outcomes(), clock.nextEventMs()]).toEqual(['granted,lost', undefined])
  })
})

it('nothing is recorded without a grant', () => {
  const { renewer, lease, outcomes } = rig()
  renewer.note(['new'])
  expect([outcomes(), lease.note.mock.calls]).toEqual(['lost', []])
})

it.each([true, false])('answers about an earlier grant change nothing: %s', async (isGood) => {
  const { renewer, lease, outcomes, run, acquire } = rig()
  await acquire()
  const late = new Deferred<boolean>()
  lease.renew.mockReturnValueOnce(late.promise)
  lease.note.mockReturnValueOnce(late.promise.then(() => (isGood ? [] : undefined)))
  renewer.note(['new'])
  await run(1000)
  renewer.release()
  await acquire()
  late.resolve(isGood)
  lease.acquire.mock.calls[0]![1]('over')
  await run(6000)
  expect(outcomes()).toBe('granted,granted')
})

it('a request is answered exactly once', async () => {
  const { lease, outcomes, run, acquire } = rig()
  const reply = new Deferred<LeaseReply>()
  lease.acquire.mockReturnValue(reply.promise)
  await acquire()
  lease.acquire.mock.calls[0]![1]('over')
  await run(5000)
  reply.resolve({ granted: false })
  await run()
  expect(outcomes()).toBe('refused')
})

it('a synchronous error counts as a refusal', async () => {
  const { lease, outcomes, acquire } = rig()
  lease.acquire.mockImplementation(() => {
    throw new Error('at once')
  })
  await acquire()
  expect(outcomes()).toBe('refused')
})

it.each([
  ['grant', 400],
  ['renewal', 1400],
])('a %s lasts from the time of its request', async (what, answeredMs) => {
  const { lease, outcomes, run, acquire } = rig()
  const late = new Deferred<boolean>()
  lease.renew.mockReturnValue(new Promise(() => {}))
  if (what === 'grant') lease.acquire.mockReturnValue(late.promise.then(() => ({ granted: true, token: 7 })))
  else lease.renew.mockReturnValueOnce(late.promise)
  await acquire()
  await run(answeredMs)
  late.resolve(true)
  await run(2599)
  expect(outcomes()).toBe('granted')
  await run(1)
  expect(outcomes()).toBe('granted,lost')
})
