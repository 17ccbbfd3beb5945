import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import type { ShellEvent } from '../../../src/cluster/events/events.js'
import type { BorrowedBytes } from '../../../src/messaging/messaging.js'
import type { Cluster } from '../../../src/node/skein-node.js'
import { SERVICE_LIMITS } from '../../../src/services/topics/limits.js'
import {
  readTopicFrame,
  type TopicAudience,
  topicFrame,
  topicHead,
} from '../../../src/services/topics/topic-frame.js'
import { waitFor } from '../../support/wait.js'
import { bytesOf, ToolNodes, textOf } from './support.js'

describe('a message to a topic on the wire', () => {
  const frameOf = (audience: TopicAudience, topic: string, payload: string) =>
    topicFrame(topicHead(audience, topic), bytesOf(payload)) as BorrowedBytes
  const AUDIENCES: readonly TopicAudience[] = [
    { type: 'each' },
    { type: 'all' },
    { type: 'group', group: 'grüppe' },
  ]

  it('is read as it was written, also with the longest names and without a payload', () => {
    const long = 'x'.repeat(SERVICE_LIMITS.nameBytesMax)
    for (const audience of [...AUDIENCES, { type: 'group', group: long } as const]) {
      for (const payload of ['', 'payload']) {
        const message = readTopicFrame(frameOf(audience, long, payload))
        expect(message).toMatchObject({ audience, topic: long })
        expect(textOf(message!.payload)).toBe(payload)
      }
    }
  })

  it('is rejected if truncated or inconsistent', () => {
    for (const audience of AUDIENCES) {
      const frame = frameOf(audience, 'topic', '')
      for (let length = 0; length < frame.length; length += 1)
        expect(readTopicFrame(frame.subarray(0, length) as BorrowedBytes)).toBeUndefined()
    }
    const frame = frameOf({ type: 'each' }, 'topic', 'payload')
    for (const [at, value] of [
      [0, 3],
      [1, 0],
      [2, 1],
    ] as const) {
      const wrong = Uint8Array.from(frame)
      wrong[at] = value
      expect(readTopicFrame(wrong as BorrowedBytes)).toBeUndefined()
    }
  })
})

describe('topics across nodes', () => {
  const nodes = new ToolNodes()
  let all: Cluster[]
  const [a, b, c] = [0, 1, 2].map((at) => () => all[at]!) as [() => Cluster, () => Cluster, () => Cluster]
  beforeAll(async () => {
    all = await nodes.form(3)
  })
  afterAll(() => nodes.end())

  const heard: string[] = []
  const hear = (who: string) => (bytes: BorrowedBytes) => void heard.push(`${who} ${textOf(bytes)}`)
  beforeEach(() => {
    heard.length = 0
  })
  const known = (topic: string, count: number) =>
    waitFor(() => all.every((node) => node.topic(topic).members().length === count))

  it('go to every subscriber, in order, and to no node without one', async () => {
    const ends = [a(), b(), b()].map((node, at) => node.topic('news').subscribe(hear(`s${at}`)))
    await known('news', 2)
    const numbers = Array.from({ length: 100 }, (_, number) => `${number}`)
    for (const number of numbers) expect(a().topic('news').publish(bytesOf(number))).toBe(2)
    await waitFor(() => heard.length === 300)
    for (const who of ['s0', 's1', 's2'])
      expect(heard.filter((line) => line.startsWith(who))).toEqual(numbers.map((n) => `${who} ${n}`))
    // It does not listen yet: whatever came would be a dead letter there.
    expect(c().counters()['deadLetters']).toBe(0)
    for (const end of ends) end()
    await known('news', 0)
    expect(a().topic('news').publish(bytesOf('nobody'))).toBe(0)
  })

  it('go to one of each group in turn, or to all on request', async () => {
    const groups = [
      [a(), 'x'],
      [b(), 'x'],
      [b(), 'x'],
      [c(), 'x'],
      [c(), 'y'],
      [c(), undefined],
    ] as const
    const ends = groups.map(([node, group], at) =>
      node.topic('work').subscribe(hear(`${group} s${at}`), group === undefined ? {} : { group }),
    )
    await known('work', 3)
    for (let job = 0; job < 60; job += 1)
      expect(
        a()
          .topic('work')
          .publish(bytesOf(`${job}`)),
      ).toBe(3)
    await waitFor(() => heard.length === 180)
    for (const group of ['x', 'y', 'undefined'])
      expect(new Set(heard.filter((line) => line.startsWith(group)).map((l) => l.split(' ')[2])).size).toBe(
        60,
      )
    expect(new Set(heard.map((line) => line.split(' ')[1])).size).toBe(6)
    heard.length = 0
    expect(a().topic('work').publish(bytesOf('all'), { onePerGroup: false })).toBe(3)
    await waitFor(() => heard.length === 6)
    for (const end of ends) end()
    await known('work', 0)
  })

  it('report failed subscribers, missing subscribers and malformed messages', async () => {
    const events: ShellEvent[] = []
    for (const type of ['handlerFailed', 'deadLetter'] as const) b().on(type, (event) => events.push(event))
    const topic = b().topic('odd')
    const ends = [
      topic.subscribe(() => {
        throw new Error('first')
      }),
      topic.subscribe(async () => {
        throw new Error('second')
      }),
      topic.subscribe(hear('third')),
    ]
    await known('odd', 1)
    a().topic('odd').publish(bytesOf('x'))
    await waitFor(() => events.length === 2)
    expect(heard).toEqual(['third x'])
    expect(events).toMatchObject([
      { topic: 'odd', error: { message: 'first' } },
      { topic: 'odd', error: { message: 'second' } },
    ])
    a().topic('odd').publish(bytesOf('late'))
    for (const end of ends) end()
    a().send(b().self, 'skein:topic', Uint8Array.of(9))
    await waitFor(() => events.length === 4)
    expect(events.slice(2)).toMatchObject([
      { reason: 'noHandler', topic: 'skein:topic/odd', bytes: 10, peer: { nodeId: 'n1' } },
      { reason: 'refused', topic: 'skein:topic', bytes: 1 },
    ])
  })

  it('limit the topics and groups of one node', () => {
    const { entriesMax, groupsMax, nameBytesMax } = SERVICE_LIMITS
    const node = b()
    const ends = Array.from({ length: groupsMax }, (_, at) =>
      node.topic('groups').subscribe(() => {}, { group: `${at}` }),
    )
    expect(() => node.topic('groups').subscribe(() => {})).toThrow(/64/)
    expect(() => node.topic('groups').subscribe(() => {}, { group: '0' })).not.toThrow()
    for (const end of ends) end()
    const full = () => {
      for (let at = 0; at <= entriesMax; at += 1)
        ends.push(node.topic(`${at}`.padStart(60, '-')).subscribe(() => {}))
    }
    expect(full).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' }))
    for (const end of ends) end()
    expect(() => node.topic('x'.repeat(nameBytesMax + 1))).toThrow(/255/)
    expect(() => node.topic('x').publish(7 as never)).toThrow(/Uint8Array/)
  })
})
