/** Event iterators and listeners, when a batch or the logger fails. */

import { describe, expect, it, vi } from 'vitest'
import { EventHub } from '../../src/cluster/events/hub.js'
import { silent } from '../../src/transport/network-options.js'
import { aMember, aState } from '../support/members.js'
import { nextUncaught } from './support.js'

const paused = { type: 'selfPaused', gapMs: 1 } as const
const state = () => aState([aMember(1)])
const hubOf = (logger = silent) => new EventHub({ cluster: 'c', nodeId: 'n1', uid: '1', logger })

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
