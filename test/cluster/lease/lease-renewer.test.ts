import { describe, expect, it } from 'vitest'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import type { Lease, LeaseReply } from '../../../src/cluster/lease/lease.js'
import { LeaseRenewer } from '../../../src/cluster/lease/lease-renewer.js'
import { memoryLease } from '../../../src/cluster/lease/memory-lease.js'
import type { LeaseAnswer } from '../../../src/membership/model/machine-io.js'

const settle = () => new Promise<void>((resolve) => setImmediate(resolve))

/** A scripted lease in virtual time. */
function rig(script: Partial<Lease> = {}) {
  const clock = new VirtualClock()
  const calls: string[] = []
  const answers: LeaseAnswer[] = []
  const heard: { onLost?: (detail: string) => void } = {}
  const lease: Lease = {
    ttlMs: 3000,
    acquire: (holder, onLost) => {
      calls.push(`acquire ${holder}`)
      heard.onLost = onLost
      return script.acquire?.(holder, onLost) ?? Promise.resolve({ granted: true, token: 1 })
    },
    renew: (token) => {
      calls.push(`renew ${token}`)
      return script.renew?.(token) ?? Promise.resolve(true)
    },
    release: (token) => {
      calls.push(`release ${token}`)
      return Promise.resolve()
    },
  }
  const renewer = new LeaseRenewer(lease, 'me', clock, (answer) => answers.push(answer))
  const run = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 100) {
      clock.runFor(100)
      await settle()
    }
  }
  return { renewer, calls, answers, run, heard }
}

describe('the lease renewer', () => {
  it('renews three times per TTL, and releases the grant', async () => {
    const { renewer, calls, answers, run } = rig()
    renewer.acquire()
    await run(3100)
    expect(answers).toEqual([{ outcome: 'granted', token: 1 }])
    expect(calls).toEqual(['acquire me', 'renew 1', 'renew 1', 'renew 1'])
    renewer.release()
    await run(5000)
    expect(calls.slice(4)).toEqual(['release 1'])
  })

  it.each([
    [
      { granted: false, holder: 'you' },
      { outcome: 'refused', holder: 'you', detail: 'you has it' },
    ],
    [{ granted: false }, { outcome: 'refused', holder: undefined, detail: 'another node has it' }],
  ] satisfies [LeaseReply, LeaseAnswer][])('passes on %j', async (reply, answer) => {
    const { renewer, answers, run } = rig({ acquire: () => Promise.resolve(reply) })
    renewer.acquire()
    await run(9000)
    expect(answers).toEqual([answer])
  })

  it('turns a failure into a refusal', async () => {
    const { renewer, answers, run } = rig({ acquire: () => Promise.reject(new Error('the disk is full')) })
    renewer.acquire()
    await run(9000)
    expect(answers).toEqual([
      { outcome: 'refused', holder: undefined, detail: 'the lease request failed: the disk is full' },
    ])
  })

  it('refuses after 5 s, and releases a late grant', async () => {
    let reply: (reply: LeaseReply) => void = () => {}
    const { renewer, calls, answers, run } = rig({
      acquire: () =>
        new Promise((resolve) => {
          reply = resolve
        }),
    })
    renewer.acquire()
    await run(4900)
    expect(answers).toEqual([])
    await run(200)
    expect(answers).toMatchObject([{ outcome: 'refused', detail: 'the lease did not answer within 5000 ms' }])
    reply({ granted: true, token: 4 })
    await run(5000)
    expect(calls).toEqual(['acquire me', 'release 4'])
    expect(answers).toHaveLength(1)
  })

  it('reports a loss from a refused renewal, a callback or expiry', async () => {
    const taken = rig({ renew: () => Promise.resolve(false) })
    taken.renewer.acquire()
    await taken.run(1100)
    expect(taken.answers.at(-1)).toEqual({ outcome: 'lost', detail: 'another node may have it' })

    const reported = rig()
    reported.renewer.acquire()
    await reported.run(100)
    reported.heard.onLost?.('the session is over')
    expect(reported.answers.at(-1)).toEqual({ outcome: 'lost', detail: 'the session is over' })

    const cut = rig({ renew: () => Promise.reject(new Error('no route')) })
    cut.renewer.acquire()
    await cut.run(2900)
    expect(cut.answers).toHaveLength(1)
    await cut.run(300)
    expect(cut.answers.at(-1)).toEqual({ outcome: 'lost', detail: 'it could not be renewed in time' })
    for (const { calls, run } of [taken, reported, cut]) {
      const before = calls.length
      await run(9000)
      expect(calls).toHaveLength(before)
    }
  })

  it('detects a fault before the lease is needed', async () => {
    expect(await rig().renewer.fault()).toBeUndefined()
    const broken = rig({ renew: () => Promise.reject(new Error('no such folder')) })
    expect(await broken.renewer.fault()).toBe('no such folder')
    expect(broken.calls).toEqual(['renew 0'])
  })

  it('refuses if the strategy has no lease', async () => {
    const answers: LeaseAnswer[] = []
    const renewer = new LeaseRenewer(undefined, 'me', new VirtualClock(), (answer) => answers.push(answer))
    expect(await renewer.fault()).toBeUndefined()
    renewer.acquire()
    await settle()
    expect(answers).toMatchObject([{ outcome: 'refused', detail: expect.stringContaining('has no lease') }])
  })
})

it('a memory lease has one holder at a time', async () => {
  const lease = memoryLease()
  expect(await lease.acquire('a', () => {})).toEqual({ granted: true, token: 1 })
  expect(await lease.acquire('b', () => {})).toEqual({ granted: false, holder: 'a' })
  expect(await lease.renew(1)).toBe(true)
  await lease.release(1)
  expect(await lease.acquire('b', () => {})).toEqual({ granted: true, token: 2 })
  expect(await lease.renew(1)).toBe(false)
})
