/** Flow parsing, call generation, and the aggregation of calls across processes. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { LOAD_BOUNDS } from '../../../src/lab/load/bounds.js'
import { CallStats } from '../../../src/lab/load/work/call-stats.js'
import { Callers, CallSource } from '../../../src/lab/load/work/callers.js'
import { checkFlows, flowOfProgram, readFlow } from '../../../src/lab/load/work/flows.js'
import { Journal } from '../../../src/lab/load/work/journal.js'
import { type Latencies, noteLatency, percentileMs } from '../../../src/lab/load/work/latencies.js'

const FLOWS = [readFlow('request:10/s'), readFlow('send:10/s')]
const SPANS = { beforeMs: 0, fromMs: 1250, toMs: 3000, endMs: 4000 }

/** Passes the journals through JSON, as IPC does. */
function bookOf(...journals: readonly Journal[]): CallStats {
  const book = new CallStats(FLOWS)
  for (const journal of journals)
    for (const calls of journal.take().calls) book.add(JSON.parse(JSON.stringify(calls)))
  return book
}

describe('flows', () => {
  it('are read with their defaults', () => {
    expect(readFlow('request:2000/s, bytes=100..4000,to=role:web,name=ask', 70)).toMatchObject({
      ...{ name: 'ask', kind: 'request', perSecond: 2000, bytes: [100, 4000], to: 'role:web' },
      ...{ lateMs: 70, timeoutMs: 10_000 },
    })
    expect(flowOfProgram('bid', { perSecond: 5, call() {} }, 70)).toMatchObject({ kind: 'call', lateMs: 70 })
  })

  it.each([
    ['ask:10/s', 'kinds are request, send'],
    ['request:0/s', 'more than 0'],
    ['request:10/s,shards=3', 'is not an option of request'],
    ['send:10/s,bytes=500..100', 'from 500 to'],
    ['session:10/s,to=any', 'expected partners, or a node'],
    ['unit:10/s,name=a.b', 'Invalid name'],
  ])('refuse %s', (text, why) => {
    expect(() => readFlow(text)).toThrow(why)
  })

  it('are validated as a set', () => {
    expect(() => checkFlows([...FLOWS, FLOWS[0]!], 8)).toThrow("two flows are named 'request'")
    expect(() => checkFlows([readFlow('send:1/s,to=node-8')], 8)).toThrow('the last node is node-7')
    expect(() => flowOfProgram('bid', { rate: 5, call() {} }, 70)).toThrow('traffic.bid must be')
  })
})

it('percentiles are within 1 % of the exact ones', () => {
  const times = Array.from({ length: 5000 }, (_, i) => 0.05 * 1.003 ** i)
  const latencies: Latencies = {}
  for (const ms of times.toReversed()) noteLatency(latencies, ms)
  for (const share of [0.5, 0.9, 0.99, 0.999]) {
    const exact = times[Math.ceil(share * times.length) - 1]!
    expect(Math.abs(percentileMs(latencies, share)! / exact - 1)).toBeLessThanOrEqual(0.01)
  }
  expect(percentileMs({}, 0.5)).toBeNull()
})

describe('call aggregation', () => {
  it('assigns calls to their due time and sums the affected slots', () => {
    const journal = new Journal()
    for (const dueMs of [100, 1100, 1500, 1600, 2000, 2600, 3500]) journal.begun('request', dueMs)
    for (const dueMs of [100, 2000, 3500]) journal.done('request', dueMs, 2, 500)
    journal.failed('request', 1100, 200, 'ERR_SKEIN_UNREACHABLE')
    journal.done('request', 1500, 9000, 500)
    journal.done('request', 1600, 8900, 500)
    const users = bookOf(journal).figures(SPANS)!
    expect(users.before).toMatchObject({ calls: 1, late: 0, failed: 0, lost: 0 })
    expect(users.during).toMatchObject({ calls: 5, late: 2, failed: 1, lost: 1, maxMs: 9000 })
    expect(users.during.why).toEqual({ ERR_SKEIN_UNREACHABLE: 1, neverEnded: 1 })
    expect(users.after).toMatchObject({ calls: 1, perSecond: 1, late: 0 })
    expect(users.noticedMs).toBe(750)
    expect(users.seconds.map(({ second, calls }) => [second, calls])).toEqual([
      [-1, 1],
      [0, 3],
      [1, 2],
      [2, 1],
    ])
  })

  it('does not let a duplicate hide a lost message', () => {
    const [sender, first, second] = [new Journal(), new Journal(), new Journal()]
    sender.begun('send', 2000, 2)
    for (const receiver of [first, second]) {
      receiver.arrived('send', 2000, '1', 7, true)
      receiver.done('send', 2000, 1, 500)
    }
    const { during } = bookOf(first, sender, second).figures(SPANS)!
    expect(during).toMatchObject({ calls: 2, lost: 1, duplicates: 1, why: { neverArrived: 1 } })
  })

  it('waits for a call until its timeout, unless its session gave up', () => {
    const journal = new Journal()
    journal.begun('send', 2000)
    const book = bookOf(journal)
    const waits = [book.isWaiting(3000, 5000, 'all'), book.isWaiting(3000, 5000, 'answered')]
    expect([...waits, book.isWaiting(1000, 5000, 'all'), book.isWaiting(3000, 15_000, 'all')]).toEqual([
      true,
      false,
      false,
      false,
    ])
    journal.givenUp('send', 2000)
    for (const calls of journal.take().calls) book.add(calls)
    expect(book.isWaiting(3000, 5000, 'all')).toBe(false)
    book.forgetBefore(3000)
    expect(book.figures(SPANS)).toBeUndefined()
  })

  it('bounds the number of distinct failure reasons', () => {
    const journal = new Journal()
    for (let i = 0; i < 100; i++) journal.failed('request', 2000, 1, `order ${i} is unknown`)
    expect(bookOf(journal).figures(SPANS)!.during.why['other']).toBe(100 - LOAD_BOUNDS.reasonsMax)
  })
})

describe('callers', () => {
  afterEach(() => vi.useRealTimers())

  function calling(call: () => unknown): { journal: Journal; callers: Callers; source: CallSource } {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'setTimeout', 'clearTimeout', 'hrtime'] })
    const journal = new Journal()
    const callers = new Callers(journal, 1)
    const source = new CallSource(new Map([['request', { call }]]))
    callers.add(source)
    callers.start([readFlow('request:2000/s')], 0.5)
    return { journal, callers, source }
  }

  const during = (journal: Journal) =>
    bookOf(journal).figures({ beforeMs: undefined, fromMs: 0, toMs: 1e15, endMs: 1e15 })!.during

  it('keep their rate without replies', async () => {
    const { journal } = calling(() => new Promise(() => {}))
    await vi.advanceTimersByTimeAsync(1000)
    expect(during(journal)).toMatchObject({ calls: 1000, lost: 1000 })
  })

  it('drain a leaving node, and fail if no node is left', async () => {
    const { journal, callers, source } = calling(() => new Promise((resolve) => setTimeout(resolve, 600)))
    await vi.advanceTimersByTimeAsync(100)
    callers.remove(source)
    const drained = vi.fn()
    void source.drained().then(drained)
    await vi.advanceTimersByTimeAsync(500)
    expect(drained).not.toHaveBeenCalled()
    await vi.advanceTimersByTimeAsync(100)
    expect(drained).toHaveBeenCalled()
    expect(during(journal)).toMatchObject({ calls: 700, late: 100, lost: 0, why: { noMember: 600 } })
  })
})
