/** The directory between its cluster, its disk and its listeners. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import type { Member } from '../../../src/membership/model/model.js'
import { decodeMessage, encodeMessage } from '../../../src/services/directory/codec.js'
import { LiveDirectory } from '../../../src/services/directory/live-directory.js'
import { RecordMap } from '../../../src/services/directory/record-map.js'
import type { DirectoryMessage } from '../../../src/services/directory/replica-io.js'
import { uncaughtErrorsOf } from '../../support/errors.js'
import { uidOf } from '../../support/members.js'
import { isSettled, turnstile } from '../sessions/promises.js'
import { MemoryStorage } from '../sessions/world.js'
import { carried, compare, DAY_MS, records } from './records.js'
import { memberOf, stagedNode, throwing } from './staged-node.js'

const TOPIC = 'skein:directory'

afterEach(() => void vi.restoreAllMocks())

function staged({ storage = new MemoryStorage(), isListening = true } = {}) {
  const node = stagedNode()
  const { runtime, cluster, clock } = node
  const directory = new LiveDirectory(runtime, cluster.self, storage)
  if (isListening) cluster.emit('listening')
  const runFor = (ms: number) => {
    clock.runFor(ms)
    return cluster.send.mock.calls
      .splice(0)
      .map(([to, , bytes]) => `${(to as Member).nodeId} ${decodeMessage(Buffer.from(bytes))?.type}`)
  }
  const hear = (message: DirectoryMessage, from = 2) =>
    cluster.deliver(TOPIC, encodeMessage(message), memberOf(from))
  return { ...node, directory, storage, runFor, hear }
}

describe('members', () => {
  it('are compared with once the node listens, if reachable', () => {
    const { directory, cluster, runFor } = staged({ isListening: false })
    cluster.setState({
      members: [
        memberOf(1),
        memberOf(2),
        memberOf(3, { status: 'down' }),
        memberOf(4, { reachability: 'unreachable' }),
      ],
    })
    directory.put('k', 1)
    expect(runFor(10)).toEqual([])
    cluster.emit('listening')
    expect([runFor(0), runFor(1000)]).toEqual([['n2 compare'], ['n2 compare']])
  })

  it.each([
    'memberJoined',
    'memberUp',
    'memberDowned',
    'memberRemoved',
    'reachable',
    'unreachable',
    'recovered',
  ])('are refreshed once after each burst of %s', (type) => {
    const { directory, cluster, clock, runFor, hear } = staged()
    expect(clock.nextEventMs()).toBeUndefined()
    directory.put('k', 1)
    runFor(1)
    for (const member of [memberOf(4), memberOf(5)]) {
      cluster.setState({ members: [...cluster.state.members, member] })
      hear(records([]))
      expect(runFor(0)).toEqual([])
      const before = clock.eventCount
      for (const _ of [1, 2]) cluster.emit(type, { member })
      expect([runFor(0), clock.eventCount - before]).toEqual([[`${member.nodeId} compare`], 1])
    }
  })

  it.each([
    ['memberJoined', 1],
    ['memberUp', 1],
    ['memberUp', 2],
  ])('are not awaited by a lone node (%s, %i members)', (type, count) => {
    const { directory, cluster } = staged()
    cluster.setState({ members: cluster.state.members.slice(0, count) })
    cluster.emit(type, { member: memberOf(1, { uid: uidOf(1) }) })
    expect(directory.isWhole).toBe(false)
    cluster.emit(type, { member: cluster.self })
    expect(directory.isWhole).toBe(count === 1)
  })

  it('are queried on request by an empty replica until it is synced', () => {
    const { directory, cluster, runFor, hear } = staged()
    cluster.emit('memberUp', { member: cluster.self })
    for (const number of [2, 3]) {
      cluster.setState({ members: [cluster.self, memberOf(number)] })
      directory.ask()
      expect(cluster.send).not.toHaveBeenCalled()
      expect(runFor(0)).toEqual([`n${number} compare`])
    }
    hear(compare(0n, { isAnswer: true }), 3)
    directory.ask()
    expect(runFor(10_000)).toEqual([])
  })

  it("receive the previous incarnation's records after a rejoin", () => {
    const { directory, cluster, runFor } = staged()
    cluster.emit('memberUp', { member: cluster.self })
    directory.put('k', 1)
    runFor(5000)
    cluster.emit('rejoining', { uid: uidOf(17) })
    expect([directory.isWhole, runFor(0)]).toEqual([false, ['n2 compare', 'n3 compare']])
    directory.put('k', 2)
    expect(directory.get('k')).toEqual({ key: 'k', value: 2, version: 2, author: 'n1' })
  })

  it('receive updates although a send to another fails', () => {
    const { directory, cluster, runFor, logger } = staged()
    cluster.send.mockImplementationOnce(throwing(new Error('full')))
    directory.put('k', 1)
    cluster.setState({ members: [cluster.self, memberOf(3)] })
    expect(runFor(1)).toEqual(['n2 compare', 'n3 compare', 'n3 records'])
    expect(logger.debug).toHaveBeenCalledOnce()
  })
})

it('a non-member may only send compare, and only before this node joins', () => {
  const { directory, cluster, hear } = staged()
  hear(compare(7n), 9)
  cluster.deliver(TOPIC, Buffer.from('?'), memberOf(2))
  expect(directory.counters()).toEqual({ directoryMalformed: 1, directoryRefused: 1 })
  cluster.setState({ members: [] })
  hear(compare(7n), 9)
  hear(records([carried('k', 1)]), 9)
  expect([directory.counters(), directory.list('')]).toEqual([
    { directoryMalformed: 1, directoryRefused: 2 },
    [],
  ])
})

it('an exported record is imported only under its own key', () => {
  const [giver, taker] = [staged().directory, staged().directory]
  giver.put('k', null, 7)
  const record = giver.handOut('k')
  const { uid } = memberOf(2)
  expect([
    taker.takeIn(uid, 'other', record),
    taker.takeIn(uidOf(9), 'k', record),
    taker.takeIn(uid, 'x', giver.handOut('x')),
    taker.list(''),
  ]).toEqual([false, false, false, []])
  expect([taker.takeIn(uid, 'k', record), taker.get('k')]).toEqual([
    true,
    { key: 'k', value: null, version: 7, author: 'n1' },
  ])
})

it('oversized writes are rejected, and replicated overflow is counted', () => {
  const { directory, hear } = staged()
  expect(() => directory.put('k'.repeat(513), 1)).toThrow('option key')
  expect(() => directory.put('k', 'x'.repeat(16_383))).toThrow('option value')
  vi.spyOn(RecordMap.prototype, 'hasRoom').mockReturnValue(false)
  const listener = vi.fn()
  directory.onChange(listener)
  expect(() => directory.put('k', 1)).toThrow('is full')
  hear(records([carried('k', 1), carried('l', 1)]))
  expect([directory.counters(), listener.mock.calls]).toEqual([
    { directoryMalformed: 0, directoryRefused: 2 },
    [],
  ])
})

describe('listeners', () => {
  it('are notified in order until unsubscribed, even if one writes', () => {
    const { directory } = staged()
    const heard: string[] = []
    const listener = ({ key }: { key: string }) => void heard.push(key)
    directory.onChange(({ key }) => {
      if (key !== 'a') return
      directory.onChange(listener)
      for (const next of 'bc') directory.put(next, 1)
    })
    const end = directory.onChange(listener)
    directory.put('a', 1)
    end()
    directory.put('d', 1)
    expect(heard.join('')).toBe('abbccd')
  })

  it('are notified even if one throws, whose error is logged and rethrown', async () => {
    const { directory, logger } = staged()
    const [err, listener] = [new Error('no'), vi.fn()]
    directory.onChange(throwing(err))
    directory.onChange(listener)
    expect(await uncaughtErrorsOf(() => directory.put('k', 1))).toEqual([err])
    expect([listener.mock.calls.length, logger.error.mock.calls[0]![0]]).toEqual([1, { err, key: 'k' }])
  })
})

it('a tombstone is deleted from disk after a day, even across a restart', async () => {
  vi.spyOn(Date, 'now').mockReturnValue(2 * DAY_MS)
  const { directory, storage, hear, runFor } = staged()
  runFor(50)
  hear(records([carried('k', 1), carried('gone', undefined, 1, DAY_MS - 100)]))
  await directory.close()
  const next = staged({ storage })
  await next.directory.load()
  for (const [ms, keys] of [
    [99, ['k', 'gone']],
    [1, ['k']],
  ] as const) {
    next.runFor(ms)
    await next.directory.stored()
    expect([...storage.part().records.keys()]).toEqual(keys)
  }
})

it('close waits for the disk, leaves no timer, and rejects later writes', async () => {
  const { directory, storage, cluster, clock, hear } = staged()
  const { wait, pass } = turnstile()
  storage.part().delay = wait
  const stir = () => {
    directory.ask()
    cluster.emit('reachable')
  }
  directory.put('k', 1)
  stir()
  stir()
  expect(await isSettled(directory.stored())).toBe(false)
  const closing = directory.close()
  expect(await isSettled(closing)).toBe(false)
  await pass()
  await closing
  hear(records([carried('x', 1)]))
  expect([
    directory.takeIn(memberOf(2).uid, 'x', ['x', 1, 'n2', 1]),
    directory.get('x'),
    clock.nextEventMs(),
  ]).toEqual([false, undefined, undefined])
  for (const write of [() => directory.put('k', 2), () => directory.remove('k')])
    expect(write).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_CLOSED' }))
})

it('nothing is scheduled after close', async () => {
  const { directory, cluster, clock } = staged()
  directory.put('k', 1)
  await directory.close()
  directory.ask()
  cluster.emit('reachable')
  expect(clock.nextEventMs()).toBeUndefined()
})
