/** The messages and timing of one replica's state machine. */
import { describe, expect, it } from 'vitest'
import type { JsonValue } from '../../../src/services/directory/directory.js'
import { DIRECTORY_LIMITS } from '../../../src/services/directory/limits.js'
import { entryOf } from '../../../src/services/directory/record.js'
import { neighboursOf, Replica } from '../../../src/services/directory/replica.js'
import type {
  DirectoryMessage,
  ReplicaEffect,
  ReplicaInput,
} from '../../../src/services/directory/replica-io.js'
import { uidOf } from '../../support/members.js'
import { carried, compare, DAY_MS, records } from './records.js'

function lineOf(effect: ReplicaEffect): string {
  if (effect.type === 'changed') return `changed ${effect.entry.record.key} ${effect.entry.record.version}`
  if (effect.type !== 'send') return `${effect.type} ${effect.key}`
  const { to, message } = effect
  if (message.type === 'records')
    return `${to} ${message.part} ${message.records.map(({ record }) => record.key)}`
  return `${to} ${message.type}${message.isAnswer ? '!' : '?'}`
}

const write = (key: string, value?: JsonValue, rank = 0): ReplicaInput => ({
  type: 'write',
  key,
  value,
  text: carried(key, value).text,
  rank,
})
const from = (uid: string, message: DirectoryMessage): ReplicaInput => ({
  type: 'message',
  from: uid,
  message,
})
const members = (...others: string[]): ReplicaInput => ({ type: 'members', others })
const JOINED: ReplicaInput = { type: 'joined', isAlone: false }
const FOUNDED: ReplicaInput = { type: 'joined', isAlone: true }
const KEPT: ReplicaInput = { type: 'restore', records: [carried('k', 1)] }

function replicaAfter(...first: ReplicaInput[]) {
  const replica = new Replica({ self: uidOf(1), author: 'n1', random: () => 0 })
  const at = (nowMs: number, ...inputs: ReplicaInput[]) => replica.handle(inputs, nowMs).map(lineOf)
  at(0, ...first)
  return { replica, at }
}

describe('a write', () => {
  it("is skipped if it repeats this node's value or removes an absent key", () => {
    const { at } = replicaAfter({ type: 'restore', records: [carried('k', 1), carried('gone')] })
    expect(
      at(0, write('k', 1), write('k', 1), write('gone'), write('never'), write('k'), write('k')),
    ).toEqual(['changed k 2', 'changed k 3'])
  })

  it('gets a version between its rank and the maximum', () => {
    const { at } = replicaAfter()
    const { versionMax } = DIRECTORY_LIMITS
    expect(at(0, write('k', 1, 5), write('k', 1, 5), write('k', 1, 6), write('k', 2, 3))).toEqual([
      'changed k 5',
      'changed k 6',
      'changed k 7',
    ])
    expect(at(0, write('k', 3, versionMax + 1), write('k', 2))).toEqual([`changed k ${versionMax}`])
  })

  it('is pushed together with others of the same millisecond', () => {
    const { at, replica } = replicaAfter(FOUNDED, members('a'))
    expect([at(10, write('x', 1)), replica.nextDeadline()]).toEqual([['changed x 1'], 11])
    expect([at(11, write('y', 1)), replica.nextDeadline()]).toEqual([['changed y 1', 'a news x,y'], 1011])
  })

  it('before the first sync overrides a received record once', () => {
    const { at, replica } = replicaAfter(write('k', 'own'), write('same', 1))
    expect(at(0, from('a', records([carried('k', 'theirs', 5), carried('same', 1, 5)])))).toEqual([
      'changed k 6',
      'changed same 5',
    ])
    expect(replica.get('k')?.value).toBe('own')
    expect(at(0, from('a', records([carried('k', 'later', 8), carried('same', 2, 8)])))).toEqual([
      'changed k 8',
      'changed same 8',
    ])
  })

  it('keeps that priority after older records, and loses it once in sync', () => {
    const { at, replica } = replicaAfter(write('x', 1), write('x', 2), write('y', 1))
    expect(at(0, from('a', records([carried('x', 0), carried('x', 0, 5)])))).toEqual(['changed x 6'])
    at(0, from('a', compare(replica.digest)))
    expect(at(0, from('a', records([carried('y', 0, 5)])))).toEqual(['changed y 5'])
  })
})

describe('a node is synced', () => {
  it('five seconds after it has first joined', () => {
    const { at, replica } = replicaAfter(JOINED)
    at(100, JOINED)
    expect([replica.isWhole(4999), replica.isWhole(5000)]).toEqual([false, true])
  })

  it.each([
    [[JOINED], compare(0n), true],
    [[], compare(0n), false],
    [[JOINED], compare(7n), false],
    [[JOINED], compare(0n, { isWhole: false }), false],
  ])('once it is a member and matches a synced peer (%#)', (before, message, isWhole) => {
    const { at, replica } = replicaAfter(...before)
    at(1, from('a', message))
    expect(replica.handle([from('a', compare(0n, { isWhole: false }))], 1)).toMatchObject([
      { message: { isWhole, isAnswer: true } },
    ])
  })

  it('and then stops comparing an empty map', () => {
    const { at, replica } = replicaAfter(JOINED, members('a'))
    expect([at(0, { type: 'ask' }), replica.nextDeadline()]).toEqual([['a compare?'], 1000])
    expect([at(5000), replica.nextDeadline()]).toEqual([[], undefined])
  })
})

describe('a comparison', () => {
  it('gets no reply if it is a reply', () => {
    const { at } = replicaAfter(JOINED)
    for (const digest of [0n, 7n]) expect(at(0, from('a', compare(digest, { isAnswer: true })))).toEqual([])
  })

  it('before the join is answered after it, for the first sender only', () => {
    const { at } = replicaAfter()
    expect([at(0, from('a', compare(7n)), from('b', compare(7n))), at(1, JOINED), at(2, JOINED)]).toEqual([
      [],
      ['a buckets?'],
      [],
    ])
  })

  it('is recreated on join', () => {
    const { at, replica } = replicaAfter(KEPT, members('a'))
    at(0, from('a', compare(replica.digest)))
    expect([replica.nextDeadline(), at(1, JOINED)]).toEqual([undefined, ['a compare?']])
  })

  it('in a large cluster leads to one exchange a second, however many differ', () => {
    const others = Array.from({ length: 20 }, (_, i) => uidOf(i + 2))
    const [first, second] = others as [string, string]
    const { at } = replicaAfter(KEPT, FOUNDED, members(...others))
    const asks = (nowMs: number, uid: string) => at(nowMs, from(uid, compare(7n))).includes(`${uid} buckets?`)
    expect(asks(10, first)).toBe(true)
    at(20, from(first, records([carried('other', 1)], 'last')))
    expect([asks(30, first), asks(1009, second), asks(1010, second)]).toEqual([false, false, true])
  })

  it('from another neighbour waits up to a second for the running pull', () => {
    const { at } = replicaAfter(JOINED, from('a', compare(7n)))
    expect(
      at(10, from('a', compare(7n)), from('a', records([], 'more')), from('b', records([], 'last'))),
    ).toEqual(['a buckets?'])
    expect([at(1009, from('b', compare(7n))), at(1010, from('b', compare(7n)))]).toEqual([[], ['b buckets?']])
  })

  it.each([
    [FOUNDED, 'news', 1010],
    [FOUNDED, 'more', 30],
    [JOINED, 'news', 30],
  ] as const)('follows a change, sooner if that is not pushed: %j, %s', (joined, part, atMs) => {
    const { at, replica } = replicaAfter(joined, members('a'))
    for (const nowMs of [10, 15]) at(nowMs, from('a', records([carried('k', 1)], part)))
    expect(replica.nextDeadline()).toBe(atMs)
  })

  it.each([
    [FOUNDED, 'last', ['a compare!']],
    [JOINED, 'last', ['a compare?']],
    [JOINED, 'news', []],
  ] as const)('is needless after records with the same digest: %j, %s', (joined, part, answer) => {
    const { at, replica } = replicaAfter(KEPT, joined, members('a'))
    expect([at(0, from('a', records([], part, replica.digest))), replica.nextDeadline()]).toEqual([
      answer,
      undefined,
    ])
  })
})

describe('records are sent', () => {
  const { bucket, hash } = entryOf(carried('k', 1).record, '1', undefined)
  const buckets = (isAnswer: boolean): DirectoryMessage => ({
    type: 'buckets',
    buckets: new Map([[bucket, hash]]),
    isAnswer,
  })

  it('for differing buckets, with one request in return', () => {
    const { at, replica } = replicaAfter(KEPT, JOINED, members('a'))
    expect(replica.handle([from('a', compare(7n))], 0)).toEqual([
      { type: 'send', to: 'a', message: buckets(false) },
    ])
    expect([at(0, from('a', buckets(false))), replica.nextDeadline()]).toEqual([['a last '], undefined])
    at(0, from('b', records([carried('x', 1)])))
    expect([
      at(0, from('a', buckets(false))),
      at(0, from('a', buckets(true))),
      replica.nextDeadline(),
    ]).toEqual([['a last x', 'a buckets!'], ['a last x'], 20])
  })

  it('in messages of a bounded length', () => {
    const half = 'x'.repeat(DIRECTORY_LIMITS.chunkBytes / 2 - 15)
    const { at } = replicaAfter(FOUNDED, members('a'), ...[...'12345'].map((key) => write(key, half)))
    expect(at(1)).toEqual(['a news 1,2', 'a news 3,4', 'a news 5'])
    expect(at(1, from('a', buckets(true)))).toEqual(['a more 1,2', 'a more 3,4', 'a last 5'])
  })

  it.each([
    [8, 'news', false],
    [9, 'more', false],
    [9, 'news', true],
  ] as const)(
    'onward only as updates in a large cluster, never back: %i others, %s',
    (count, part, isPassedOn) => {
      const others = Array.from({ length: count }, (_, at) => uidOf(at + 2))
      const [teller, ...rest] = neighboursOf(uidOf(1), others).all
      const { at } = replicaAfter(
        FOUNDED,
        members(...others),
        from(teller!, records([carried('k', 1)], part)),
      )
      expect(at(1)).toEqual(isPassedOn ? rest.map((uid) => `${uid} news k`) : [])
    },
  )

  it.each([
    [8, 2],
    [9, 51],
  ])('among %i others at least %i ms after the last push', (count, atMs) => {
    const others = Array.from({ length: count }, (_, at) => uidOf(at + 2))
    const { at } = replicaAfter(FOUNDED, members(...others), write('j', 1))
    const news = (lines: readonly string[]) => lines.filter((one) => one.includes('news'))
    expect(news(at(1))).not.toEqual([])
    at(1, write('k', 1), write('l', 1))
    expect(news(at(atMs - 1))).toEqual([])
    expect(news(at(atMs))[0]).toMatch(/news k,l$/)
  })
})

it('a tombstone keeps its age in transit, and expires after a day', () => {
  const { at, replica } = replicaAfter(KEPT)
  at(1000, from('a', records([carried('gone', undefined, 1, 300)])), write('k'))
  at(1001)
  expect(replica.records(1100).map(({ removedForMs }) => removedForMs)).toEqual([400, 100])
  expect([replica.get('gone'), replica.nextDeadline(), at(DAY_MS + 700)]).toEqual([
    undefined,
    DAY_MS + 700,
    ['forgotten gone'],
  ])
})
