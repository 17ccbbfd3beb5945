/** Repeated use of a replica: capacity is released, and neighbours are compared again. */
import { expect, it } from 'vitest'
import { DIRECTORY_LIMITS } from '../../../src/services/directory/limits.js'
import { entryOf, jsonOf } from '../../../src/services/directory/record.js'
import { RecordMap } from '../../../src/services/directory/record-map.js'
import { Replica } from '../../../src/services/directory/replica.js'
import type { ReplicaEffect } from '../../../src/services/directory/replica-io.js'
import { SyncSchedule } from '../../../src/services/directory/sync-schedule.js'

it('capacity is released when records are replaced and tombstones expire', () => {
  const map = new RecordMap()
  const { bytesMax, removedKeepMs } = DIRECTORY_LIMITS
  const value = 'x'.repeat(16_000)
  const { text } = jsonOf(value)!
  let nowMs = 0
  const put = (key: string, version: number, isGone = false) =>
    map.merge(
      isGone
        ? entryOf({ key, value: undefined as never, version, author: 'a' }, '', nowMs)
        : entryOf({ key, value, version, author: 'a' }, text, undefined),
    )
  const count = Math.floor(bytesMax / 16_050)
  for (let version = 1; version < 9; version += 2) {
    for (let key = 0; key < count; key += 1) expect(put(`${key}`, version)).toBe('changed')
    expect(map.hasRoom('one more', 60_000, 1)).toBe(false)
    expect(map.list('')).toHaveLength(count)
    for (let key = 0; key < count; key += 1) put(`${key}`, version + 1, true)
    expect([map.hasRoom('one more', 60_000, 1), map.list('')]).toEqual([true, []])
    nowMs += removedKeepMs
    expect(map.expire(nowMs)).toHaveLength(count)
    expect([map.size, map.digest, new Set(map.buckets)]).toEqual([0, 0n, new Set([0n])])
  }
})

it('retries to a silent neighbour back off, and reset after a change', () => {
  const edges = new SyncSchedule(() => 0)
  edges.replace(new Set(['a']), 0)
  let nowMs = 0
  for (const _ of [1, 2, 3]) {
    const pauses: number[] = []
    for (let question = 0; question < 9; question += 1) {
      nowMs = edges.nextDeadline()!
      expect(edges.due(nowMs)).toEqual(['a'])
      pauses.push(edges.nextDeadline()! - nowMs)
    }
    expect(pauses.slice(0, 3)).toEqual([1000, 2000, 4000])
    expect(pauses.at(-1)).toBe(60_000)
    edges.agrees('a')
    expect([edges.nextDeadline(), edges.due(nowMs + 100_000)]).toEqual([undefined, []])
    edges.changed(true, nowMs)
    expect(edges.nextDeadline()).toBe(nowMs + 1000)
  }
  edges.replace(new Set(), nowMs)
  expect([edges.uids(), edges.nextDeadline()]).toEqual([[], undefined])
})

it('the replica pulls from one neighbour at a time', () => {
  const [a, b] = ['0000000000000002', '0000000000000003']
  const replica = new Replica({ self: '0000000000000001', author: 'n1', random: () => 0 })
  const asks = (effects: readonly ReplicaEffect[]) =>
    effects.flatMap((effect) =>
      effect.type === 'send' && effect.message.type === 'buckets' ? effect.to : [],
    )
  replica.handle(
    [
      { type: 'members', others: [a, b] },
      { type: 'joined', isAlone: false },
    ],
    0,
  )
  const differs = { type: 'compare', digest: 7n, isWhole: true, isAnswer: false } as const
  const hear = (from: string, nowMs: number) =>
    asks(replica.handle([{ type: 'message', from, message: differs }], nowMs))
  for (const nowMs of [10, 20]) {
    expect(hear(a, nowMs)).toEqual([a])
    expect(hear(b, nowMs + 1)).toEqual([])
    const message = { type: 'records', digest: 7n, records: [], part: 'last' } as const
    replica.handle([{ type: 'message', from: a, message }], nowMs + 2)
    expect(hear(b, nowMs + 3)).toEqual([b])
    replica.handle([{ type: 'message', from: b, message }], nowMs + 4)
  }
})

it('each change is pushed to each neighbour once', () => {
  const others = ['0000000000000002', '0000000000000003']
  const replica = new Replica({ self: '0000000000000001', author: 'n1', random: () => 0 })
  replica.handle(
    [
      { type: 'members', others },
      { type: 'joined', isAlone: false },
    ],
    0,
  )
  for (const [round, nowMs] of [10, 20, 30].entries()) {
    const pushed: string[] = []
    replica.handle([{ type: 'write', key: `${round}`, value: round, text: `${round}` }], nowMs)
    for (let laterMs = 1; laterMs < 10; laterMs += 1)
      for (const effect of replica.handle([], nowMs + laterMs))
        if (effect.type === 'send' && effect.message.type === 'records')
          pushed.push(`${effect.to.at(-1)} ${effect.message.records.map(({ record }) => record.key)}`)
    expect(pushed).toEqual([`2 ${round}`, `3 ${round}`])
  }
})
