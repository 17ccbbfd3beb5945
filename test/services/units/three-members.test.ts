/** One node of three, when the others leave or make conflicting offers. */
import { expect, test } from 'vitest'
import type { Member } from '../../../src/membership/model/model.js'
import { bytesFor, type Payload } from '../../../src/messaging/bytes.js'
import { AllocationMachine } from '../../../src/services/units/allocation/machine.js'
import type { AllocationInput } from '../../../src/services/units/allocation/machine-io.js'
import { decodeAllocation, encodeAllocation } from '../../../src/services/units/io/codec.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { UnitService } from '../../../src/services/units/unit-service.js'
import { scriptedCoordination } from './scripted-leases.js'
import { member, ScriptedNode } from './scripted-node.js'

const OFFER = { group: 'shards', placement: 'spread', shards: 12, standBy: undefined } as const

const members = ['a', 'b', 'c'].map((nodeId, index) => member(nodeId, { uid: `00000000000000a${index}` }))

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** The unit service of node `a`, with allocation machines for two other members. */
class Trio extends ScriptedNode {
  readonly others = new Map(members.slice(1).map(({ uid }) => [uid, new AllocationMachine(uid, 0)]))
  readonly coordination = scriptedCoordination(this)
  readonly work: UnitService
  readonly differing: string[] = []
  /** The units in the last report of node `a`. */
  holds: readonly string[] = []

  constructor(stop: () => Promise<void> = async () => {}) {
    super(members)
    const { runtime, directory, coordination } = this
    this.work = new UnitService({ runtime, directory, coordination, snapshots: undefined }, this.self)
    this.work.offer(OFFER, { isPersisted: false, intervalMs: 1000, start: () => ({ stop }) })
    for (const uid of this.others.keys())
      this.submit(uid, [
        { type: 'coordination', view: { coordinator: this.self.uid, elected: undefined, leaseTerm: 0 } },
        { type: 'offer', offer: OFFER },
        { type: 'state', state: this.state },
      ])
  }

  override async request({ uid }: { uid: string }, topic: string, payload: Payload): Promise<Uint8Array> {
    const message = decodeAllocation(bytesFor(topic, payload))
    if (message?.type === 'report') this.holds = message.holds
    const from = members[0]?.uid ?? ''
    if (message !== undefined) queueMicrotask(() => this.submit(uid, [{ type: 'message', from, message }]))
    return new Uint8Array()
  }

  submit(uid: string, inputs: readonly AllocationInput[]): void {
    for (const effect of this.others.get(uid)?.handle(inputs, this.clock.nowMs()) ?? []) {
      if (effect.type === 'send')
        this.deliver('skein:work', encodeAllocation(effect.message), member('b', { uid }))
      if (effect.type === 'differs') this.differing.push(effect.group)
      if (effect.type === 'stop')
        queueMicrotask(() => this.submit(uid, [{ type: 'stopped', unit: effect.unit }]))
    }
  }

  override async pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) {
      this.clock.runFor(500)
      await turn()
    }
  }
}

test('a member with a conflicting offer gets no unit, and is notified', async () => {
  const trio = new Trio()
  const [, , { uid }] = members as [Member, Member, Member]
  trio.submit(uid, [{ type: 'offer', offer: { ...OFFER, shards: 4 } }])
  await trio.pass(10_000)
  expect(trio.others.get(uid)?.holds).toEqual([])
  expect(trio.differing).toEqual(['shards'])
})

test('the next incarnation reports units that are still stopping', async () => {
  let stopped = (): void => {}
  const trio = new Trio(() => new Promise((resolve) => (stopped = resolve)))
  await trio.pass(10_000)
  const held = trio.work.countOf('shards')
  expect(held).toBeGreaterThan(0)
  const stop = trio.coordination.stop()
  await turn()
  trio.emit('rejoining', { uid: '00000000000000b0' })
  await trio.pass(1000)
  expect(trio.holds).toHaveLength(held)
  stopped()
  await trio.pass(1000)
  expect(trio.holds).toHaveLength(held - 1)
  await trio.pass(UNIT_LIMITS.turnMs)
  await stop
})

test('a node without units is idle', async () => {
  const trio = new Trio()
  await trio.pass(10_000)
  const done = trio.work.withdraw('shards')
  await trio.pass(5000)
  await done
  const { eventCount } = trio.clock
  await trio.pass(60_000)
  expect(trio.clock.eventCount).toBe(eventCount)
})
