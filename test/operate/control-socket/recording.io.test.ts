import { afterEach, beforeEach, expect, it } from 'vitest'
import type { BeatEvent, BeatListener } from '../../../src/cluster/diagnostics/heartbeat-recorder.js'
import type { Membership } from '../../../src/cluster/membership.js'
import { record } from '../../../src/operate/control-socket/client.js'
import { aMember, aState } from '../../support/members.js'
import { waitFor } from '../../support/wait.js'
import { ControlServers, request } from './support.js'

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
  const batches = record(control.path)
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
  const client = controls.client(control).send(request('record'))
  await client.reply()
  for (let sequence = 1; sequence <= 5; sequence++) node.beat(sequence)
  const reply = await client.reply()
  expect(reply).toMatchObject({ ok: true, beats: { missed: 2 } })
  expect(reply.ok && reply.beats?.events).toHaveLength(3)
})

it('sends the close reason to a recording client', async () => {
  const control = await controls.open(new Beating().cluster)
  const batches = record(control.path)
  await batches.next()
  control.closeWith({ reason: 'left', detail: '' })
  expect(await batches.next()).toMatchObject({ value: { reason: 'left' } })
  expect(await batches.next()).toMatchObject({ done: true })
})

it('refuses before the node has joined', async () => {
  const control = await controls.open(undefined)
  await expect(record(control.path).next()).rejects.toMatchObject({ code: 'ERR_NOT_JOINED' })
})
