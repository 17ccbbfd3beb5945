import { afterEach, beforeEach, expect, it } from 'vitest'
import type { BeatEvent, BeatListener } from '../../../src/cluster/diagnostics/heartbeat-recorder.js'
import type { Membership } from '../../../src/cluster/membership.js'
import { aMember, aState } from '../../support/members.js'
import { waitFor } from '../../support/wait.js'
import { ControlServers } from './support.js'

let controls: ControlServers

beforeEach(() => {
  controls = new ControlServers()
})

afterEach(() => controls.end())

/** A node whose heartbeats the test injects. */
class Beating {
  readonly listeners = new Set<BeatListener>()
  readonly cluster: Partial<Membership> = {
    state: aState([aMember(1), aMember(2)]),
    detection: () => ({ set: { intervalMs: 250 } }) as ReturnType<Membership['detection']>,
    operator: {
      recordBeats: (listener: BeatListener) => {
        this.listeners.add(listener)
        return () => void this.listeners.delete(listener)
      },
    } as Membership['operator'],
  }

  beat(sequence: number): BeatEvent {
    const event = {
      type: 'beat',
      uid: aMember(2).uid,
      session: 1,
      sequence,
      sentMs: 1,
      arrivedMs: 2,
    } as const
    for (const listener of this.listeners) listener(event)
    return event
  }
}

it('sends heartbeats in batches with member names, until the client disconnects', async () => {
  const node = new Beating()
  const control = await controls.open(node.cluster, { recordIntervalMs: 5 })
  const batches = control.client.record(new AbortController().signal)
  expect(await batches.next()).toMatchObject({ value: { intervalMs: 250, events: [], missed: 0 } })
  const events = [node.beat(1), node.beat(2)]
  const { uid, nodeId } = aMember(2)
  expect(await batches.next()).toMatchObject({ value: { events, subjects: { [uid]: nodeId } } })
  await batches.return()
  await waitFor(() => node.listeners.size === 0)
})

it('counts what a client has not read in time, and keeps the rest', async () => {
  const node = new Beating()
  const control = await controls.open(node.cluster, { recordIntervalMs: 20, recordedEventsMax: 3 })
  const batches = control.client.record(new AbortController().signal)
  await batches.next()
  for (let sequence = 1; sequence <= 5; sequence++) node.beat(sequence)
  expect((await batches.next()).value).toMatchObject({ missed: 2, events: [{}, {}, {}] })
})

it('ends a recording when the socket closes', async () => {
  const control = await controls.open(new Beating().cluster)
  const batches = control.client.record(new AbortController().signal)
  await batches.next()
  control.close()
  expect(await batches.next()).toMatchObject({ done: true })
})

it('refuses before the node has joined', async () => {
  const control = await controls.open(undefined)
  await expect(control.client.record(new AbortController().signal).next()).rejects.toMatchObject({
    code: 'ERR_NOT_JOINED',
  })
})
