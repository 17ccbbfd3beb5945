/** Listeners, iterators and related helpers of a node. */

import { describe, expect, it, vi } from 'vitest'
import { CounterSums } from '../../src/cluster/diagnostics/counter-sums.js'
import { HeartbeatRecorder } from '../../src/cluster/diagnostics/heartbeat-recorder.js'
import { HandlerFailure, withOwnTopic } from '../../src/cluster/events/handler-failure.js'
import { EventHub } from '../../src/cluster/events/hub.js'
import { eventJson } from '../../src/cluster/events/json.js'
import { LinkRefs } from '../../src/cluster/lifecycle/link-refs.js'
import { findMember } from '../../src/cluster/messaging/member-lookup.js'
import { silent } from '../../src/options/network.js'
import { nextUncaught } from './support.js'
import { aMember, aState } from './views.js'

const paused = { type: 'selfPaused', gapMs: 1 } as const
const state = () => aState([aMember(1)])
const hubOf = (logger = silent) => new EventHub({ cluster: 'c', nodeId: 'n1', uid: '1', logger })

it('heartbeats are recorded on the current transport while a listener exists', () => {
  const calls: string[] = []
  const transport = (name: string) => ({ recordBeats: (on: boolean) => void calls.push(`${name} ${on}`) })
  const record = new HeartbeatRecorder(transport('a'))
  const beat = { type: 'beat', uid: '2', session: 1, sequence: 1, sentMs: 0, arrivedMs: 1 } as const
  for (const _ of [1, 2]) {
    const listener = vi.fn()
    record.moveTo(transport('a'))
    const [first, second] = [record.listen(listener), record.listen(listener)]
    record.note(beat)
    first()
    record.moveTo(transport('b'))
    record.note({ type: 'paused', gapMs: 1 })
    record.note({ type: 'probed', uid: '2', outcome: 'gone' })
    second()
    second()
    record.note(beat)
    expect(listener.mock.calls.map(([{ type }]) => type)).toEqual(['beat', 'beat', 'paused'])
    expect(calls.splice(0)).toEqual(['a true', 'b true', 'b false'])
  }
})

describe('an iterator', () => {
  it('has one snapshot, whether it was opened in a batch that failed or after it', async () => {
    const hub = hubOf()
    const streams = [hub.open(9, state)]
    expect(() =>
      hub.batch(() => {
        streams.push(hub.open(9, state))
        throw new Error('broken')
      }, state),
    ).toThrow('broken')
    streams.push(hub.open(9, state))
    hub.publish(paused)
    hub.batch(() => {}, state)
    hub.end()
    for (const stream of streams) {
      const types: string[] = []
      for await (const { type } of stream) types.push(type)
      expect(types).toEqual(['snapshot', 'selfPaused'])
    }
  })

  it('receives nothing after it ends, even within its first batch', () => {
    const hub = hubOf()
    const streams = [hub.open(9, state)]
    hub.batch(() => {
      streams.push(hub.open(9, state))
      for (const stream of streams) void stream.return()
    }, state)
    const pushes = streams.map((stream) => vi.spyOn(stream, 'push'))
    hub.publish(paused)
    for (const push of pushes) expect(push).not.toHaveBeenCalled()
  })

  it('can overflow on a rejoin snapshot, but does not throw after return()', async () => {
    const hub = hubOf()
    const stream = hub.open(1, state)
    hub.switchIncarnation('2', state())
    expect(hub.counters()['eventStreamOverflows']).toBe(1)
    await stream.return()
    expect(await stream.next()).toEqual({ done: true })
  })
})

it('listeners receive every event even if the logger throws', async () => {
  const bug = new Error('logger')
  const hub = hubOf({
    ...silent,
    warn: () => {
      throw bug
    },
  })
  const listener = vi.fn()
  hub.on('selfPaused', listener)
  const uncaught = nextUncaught()
  hub.publish(paused)
  expect([await uncaught, listener.mock.calls, hub.counters()['eventListenerErrors']]).toEqual([
    bug,
    [[paused]],
    1,
  ])
})

it.each([
  [new RangeError('far'), 'RangeError: far'],
  [5n, '5n'],
  [null, 'null'],
  [undefined, undefined],
])('a thrown value is serialized as text in JSON: %s', (thrown, error) => {
  expect(JSON.parse(eventJson({ type: 'unitFailed', error: thrown }))).toEqual({
    at: expect.any(Number),
    type: 'unitFailed',
    error,
  })
})

it("a multiplexed handler's failure is reported under its own topic", () => {
  const thrown = Object.assign(new Error('no'), { code: 'E_NO' })
  const error = new HandlerFailure('own', thrown)
  const event = { type: 'handlerFailed', topic: 'shared', from: aMember(2), error } as const
  expect(withOwnTopic(event)).toEqual({ ...event, topic: 'own', error: thrown })
  expect([error.code, new HandlerFailure('own', null).code]).toEqual(['E_NO', undefined])
})

it('a released link reference does not keep a later link open', () => {
  const disconnect = vi.fn()
  const wishes = new LinkRefs({ connect: () => {}, disconnect })
  const { address } = aMember(1)
  for (const layer of [wishes.layer(), wishes.layer()]) {
    layer.connect(address)
    layer.disconnect(address)
  }
  expect(disconnect).toHaveBeenCalledTimes(2)
})

it('a reference resolves to one member, or the error lists up to twelve', () => {
  const members = Array.from({ length: 13 }, (_, i) => aMember(i + 1))
  expect(() => findMember(members, { uid: 'n1' })).toThrow('There are 13 members')
  expect(() => findMember(members.slice(1), 'n1')).toThrow('n13 at')
  expect(() => findMember([...members, aMember(20, { nodeId: 'n1' })], 'n1')).toThrow(
    /^2 members are called "n1".*7001.*7020/,
  )
})

it('keeps the counters of earlier incarnations', () => {
  const sums = new CounterSums()
  sums.add({ lost: 2 })
  expect(sums.with({})).toEqual({ lost: 2 })
})
