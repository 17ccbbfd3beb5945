import { describe, expect, it } from 'vitest'
import { FalsePositiveCounter } from '../../../src/cluster/detection/false-positives.js'
import { accuracyOf, linksSeen, shadowQuality } from '../../../src/cluster/detection/report.js'
import { detectionFigures, detectionText } from '../../../src/cluster/detection/report-text.js'
import { eventText } from '../../../src/cluster/text/events.js'
import type { Member } from '../../../src/membership/model/model.js'
import type { PeerStatus } from '../../../src/transport/transport.js'
import { FakeLink } from './beats.js'

const DAY_MS = 86_400_000

function peer(link: FakeLink): PeerStatus {
  return {
    ...link.now(),
    address: { host: '10.0.0.1', port: 7355 },
    linked: true,
    watched: true,
    phi: 0,
    silentMs: 0,
    loopAgeMs: 0,
    outboxBytes: 0,
  }
}

describe('measured accuracy', () => {
  it('includes a 95% upper bound, even without false positives', () => {
    const none = accuracyOf({ observedMs: 3 * DAY_MS, mistakes: 0, mistakenMs: 0 })
    expect(none).toMatchObject({ mistakesPerDay: 0, tmMeanMs: 0, pA: 1 })
    // The rule of three, and Poisson's 7.75 for three.
    expect(none.mistakesUpper95).toBeCloseTo(1, 1)
    const some = accuracyOf({ observedMs: DAY_MS, mistakes: 3, mistakenMs: 8640 })
    expect(some).toMatchObject({ mistakesPerDay: 3, tmMeanMs: 2880, pA: 0.9999 })
    expect(some.mistakesUpper95).toBeCloseTo(7.75, 1)
    expect(accuracyOf({ observedMs: 0, mistakes: 0, mistakenMs: 0 }).mistakesUpper95).toBe(
      Number.POSITIVE_INFINITY,
    )
  })

  it('reports the slowest link, including its one-way delay', () => {
    const slow = new FakeLink('a').beats(10, { silenceMs: 1200 })
    slow.rttMs = 20
    const links = [slow, new FakeLink('b').beats(10)].map(peer)
    expect(linksSeen(links).tdMaxMs).toBe(1210)
    expect(linksSeen([])).toMatchObject({ tdMaxMs: 0, observedMs: 0 })
  })

  it('shows what other thresholds would have done', () => {
    const link = new FakeLink('a').beats(100, { lateMs: 500 })
    const shadows = shadowQuality([link.now().detection], { intervalMs: 300, silenceMs: 950 })
    expect(shadows.map(({ silenceMs }) => silenceMs)).toEqual([463, 625, 788, 950, 1275, 1600, 2250, 2900])
    // It came after 800 ms.
    expect(shadows.map(({ mistakes }) => mistakes)).toEqual([1, 1, 1, 0, 0, 0, 0, 0])
    expect(shadows[0]?.tmMeanMs).toBeCloseTo(337.5, 9)
  })

  it('counts members that came back, and not those that were removed', () => {
    const tally = new FalsePositiveCounter()
    const [a, b] = ['a', 'b'].map((uid) => ({ uid }) as Member) as [Member, Member]
    tally.count(2, 0)
    tally.note({ type: 'unreachable', members: [a, b] }, 1000)
    tally.note({ type: 'reachable', members: [a] }, 1500)
    tally.note({ type: 'memberRemoved', member: b, cause: 'downed' } as never, 2000)
    tally.note({ type: 'reachable', members: [b] }, 3000)
    tally.count(2, 3000)
    expect(tally).toMatchObject({ mistakes: 1, mistakenMs: 500, memberMs: 6000 })
  })
})

describe('the report text', () => {
  const set = { intervalMs: 300, silenceMs: 950, observersMax: 10 }
  const seen = accuracyOf({ observedMs: DAY_MS, mistakes: 0, mistakenMs: 0 })
  const facts = {
    members: seen,
    links: { ...seen, tdMaxMs: 951 },
    bytesPerSecond: 5133.3,
    peers: [],
    shadows: [],
  }
  const asked = { detectWithinMs: 1000, mistakesPerNodeDay: 0.1, bytesPerSecond: 10_000 }
  const expected = { ...asked, mistakesPerNodeDay: 1e-9, mistakenShare: 0 }

  it('gives the settings and their source', () => {
    expect(detectionText({ set: { ...set, basis: 'given' }, ...facts })).toBe(
      'beats every 300 ms, suspicion after 950 ms of silence, as configured',
    )
    const links = { ...facts.links, tdMaxMs: 2000 }
    expect(detectionText({ set: { ...set, basis: 'default' }, ...facts, links })).toMatch(
      /by default; temporarily up to 2000 ms/,
    )
    const kept = detectionText({ asked, set: { ...set, basis: 'measured', expected }, ...facts })
    expect(kept).toContain('on the network as measured: a silent crash is reported within 1000 ms')
    expect(kept).toContain('at most 0.001 mistakes a node and day')
    expect(detectionText({ asked, set: { ...set, basis: 'measured', expected }, ...facts, links })).toContain(
      'temporarily up to 2000 ms',
    )
    const nearest = { detectWithinMs: 1800 }
    const broken = detectionText({ asked, set: { ...set, basis: 'measured', expected }, nearest, ...facts })
    expect(broken).toContain(
      'cannot be met on the network as measured. The targets are feasible with detectWithinMs 1800',
    )
  })

  it('gives the measurements', () => {
    const shadows = [1, 2].map((factor) => ({
      factor,
      silenceMs: 900 * factor,
      ...seen,
      mistakes: 2 - factor,
    }))
    const report = { why: '', ...facts, set: { ...set, basis: 'given' as const }, shadows }
    expect(detectionFigures(report)).toEqual([
      'members: 0 false positives in 24 h of observation (95% upper bound: 3 per day)',
      'local detectors: 0 false positives in 24 h of observation (95% upper bound: 3 per day); a silent crash is suspected within 951 ms',
      'cost: 5133 bytes/s',
      'false positives with other timeouts: 1 at 900 ms, 0 at 1800 ms',
    ])
  })

  it('gives no detection time for a node without peers', () => {
    const report = { why: '', ...facts, set: { ...set, basis: 'given' as const }, links: linksSeen([]) }
    expect(detectionFigures(report)).toContain('local detectors: nothing observed yet')
  })

  it('suggests feasible targets if the network is too poor', () => {
    const event = { type: 'detectionInfeasible', targets: asked, nearest: {}, detectsWithinMs: 2000 } as const
    expect(eventText(event)).toMatchObject({
      level: 'warn',
      text: expect.stringContaining('Relax more than one'),
    })
    expect(eventText({ type: 'detectionFeasible', targets: asked }).level).toBe('info')
  })
})
