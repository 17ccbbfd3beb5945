import { describe, expect, it } from 'vitest'
import { DelayHistory, GENERATION_MS } from '../../../src/cluster/detection/delay-history.js'
import { FakeLink, TIMES } from './beats.js'

const MINUTE_MS = 60_000

function perDay(memory: DelayHistory, slackMs: number): number {
  return memory.network()!.stalls!.find(({ lateMs }) => lateMs >= slackMs)!.perDay
}

function note(memory: DelayHistory, links: readonly FakeLink[], nowMs: number): void {
  memory.note(
    links.map((link) => link.now()),
    TIMES,
    nowMs,
  )
}

describe('the network model', () => {
  it('is undefined until enough heartbeats have arrived', () => {
    const memory = new DelayHistory(200)
    const link = new FakeLink('a').beats(199)
    note(memory, [link], 0)
    expect(memory.network()).toBeUndefined()
    note(memory, [link.beats(1)], MINUTE_MS)
    expect(memory.network()?.deviationMs).toBeCloseTo(1, 3)
  })

  it('keeps its old values while it relearns after a change of settings', () => {
    const memory = new DelayHistory(200)
    const link = new FakeLink('a').beats(200)
    note(memory, [link], 0)
    memory.settingChanged()
    note(memory, [link.beats(199, { jitterMs: 5 })], 1)
    expect(memory.network()?.deviationMs).toBeCloseTo(1, 3)
    note(memory, [link.beats(1, { jitterMs: 5 })], 2)
    expect(memory.network()?.deviationMs).toBeGreaterThan(1.5)
    for (let at = 3; at < 60; at++) note(memory, [link], at)
    expect(memory.network()?.deviationMs).toBeCloseTo(5, 1)
  })

  it('is the mean variance of the links, with the worst capped, and the median of their round trips', () => {
    const memory = new DelayHistory(200)
    const links = [3, 4, 5].map((jitterMs) => new FakeLink(`${jitterMs}`).beats(200, { jitterMs }))
    links[0]!.rttMs = 500
    links[1]!.rttMs = Number.NaN
    links[2]!.rttMs = 10
    note(memory, links, 0)
    const network = memory.network()!
    expect(network.deviationMs).toBeCloseTo(Math.sqrt((9 + 16 + 16) / 3), 9)
    expect(network.reportMs).toBe(40 + 2 * 500)
    expect(network.lostShare).toBeCloseTo(1 / 601, 9)
  })

  it('ignores a single stall episode, and counts all once there is a second', () => {
    const memory = new DelayHistory(200)
    const links = ['a', 'b', 'c', 'd'].map((uid) => new FakeLink(uid).beats(1000))
    note(memory, links, 0)
    for (const link of links.slice(0, 2)) link.beats(1, { lateMs: 1000 })
    note(memory, links, 10)
    expect(perDay(memory, 650)).toBe(0)
    links[2]!.beats(1, { lateMs: 1000 })
    note(memory, links, 20)
    const days = links.reduce((sum, link) => sum + link.now().detection.observedMs, 0) / 86_400_000
    expect(perDay(memory, 650) * days).toBeCloseTo(3, 3)
    expect(perDay(memory, 999) * days).toBeCloseTo(3, 3)
    expect(perDay(memory, 1100)).toBe(0)
  })

  it.each([
    ['outages of changing peers', 8000, (round: number) => [round]],
    ['stalls of one peer', 1000, () => [0]],
    ['short outages of this node', 1000, () => [0, 1, 2, 3]],
  ])('learns neither stalls nor loss from %s', (_, lateMs, late) => {
    const memory = new DelayHistory(200)
    const links = ['a', 'b', 'c', 'd'].map((uid) => new FakeLink(uid))
    for (let round = 0; round < 4; round++) {
      for (const [at, link] of links.entries())
        link.beats(1, { lateMs: late(round).includes(at) ? lateMs : 0 }).beats(249)
      note(memory, links, round)
    }
    expect([perDay(memory, 0), memory.network()?.lostShare]).toEqual([0, 1 / 4001])
  })

  it('is forgotten after two generations', () => {
    const memory = new DelayHistory(200)
    const link = new FakeLink('a').beats(1000)
    for (let at = 0; at < 4; at++) note(memory, [link.beats(1, { lateMs: 1000 })], at)
    note(memory, [link.beats(1)], 2 * GENERATION_MS - 1)
    expect(perDay(memory, 650)).toBeGreaterThan(0)
    note(memory, [link.beats(1)], 3 * GENERATION_MS)
    expect(perDay(memory, 650)).toBe(0)
  })

  it('restarts the counts of a peer whose monitoring was interrupted', () => {
    const memory = new DelayHistory(200)
    note(memory, [new FakeLink('a').beats(500)], 0)
    note(memory, [new FakeLink('a').beats(199, { jitterMs: 50 })], 1)
    expect(memory.network()?.deviationMs).toBeCloseTo(1, 3)
    expect(memory.network()?.lostShare).toBeCloseTo(1 / 700, 9)
  })
})
