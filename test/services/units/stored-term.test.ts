/** A member's promised term survives a restart. */
import { describe, expect, test } from 'vitest'
import { termOf } from '../../../src/services/units/allocation/fencing-token.js'
import { AllocationMachine } from '../../../src/services/units/allocation/machine.js'
import type {
  AllocationInput,
  AllocationMessage,
  Term,
} from '../../../src/services/units/allocation/machine-io.js'
import type { Offer } from '../../../src/services/units/allocation/offer.js'
import { decodeAllocation, encodeAllocation } from '../../../src/services/units/io/codec.js'
import { TermStore } from '../../../src/services/units/io/term-store.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { MemoryPart } from '../sessions/world.js'
import { gate, ScriptedNode, settled, uidOf } from './scripted-node.js'
import { working } from './scripted-service.js'

const JOB: Offer = { group: 'job', placement: 'oldest', shards: 0, standBy: undefined }
const termBy = (coordinator: string, number: number): Term => ({ number, coordinator: uidOf(coordinator) })

function machineOf(self: string, ...first: AllocationInput[]) {
  const machine = new AllocationMachine(uidOf(self), 0, true)
  const submit = (...inputs: AllocationInput[]) => machine.handle(inputs, 0)
  const receive = (from: string, message: AllocationMessage) =>
    submit({ type: 'message', from: uidOf(from), message })
  const elect = (term: number) => {
    const elected =
      self === 'a' ? { term, holders: new Set([...'abc'].map(uidOf)), recovered: undefined } : undefined
    return submit({ type: 'coordination', view: { coordinator: uidOf('a'), elected, leaseTerm: 0 } })
  }
  submit(...first, { type: 'state', state: new ScriptedNode('abc', self).state })
  elect(1)
  return { machine, elect, submit, receive, ask: (term: Term) => receive('a', { type: 'ask', term }) }
}

describe('a member with a disk', () => {
  test('reports once that exact term is stored', () => {
    const { submit, ask } = machineOf('b')
    for (const number of [5, 6]) {
      const term = termBy('a', number)
      expect(ask(term)).toEqual([{ type: 'storeTerm', term }])
      expect(ask(term)).toEqual([])
      expect(submit({ type: 'termStored', term: termBy('a', number - 1) })).toEqual([])
      expect(submit({ type: 'termStored', term })).toMatchObject([{ message: { type: 'report', term } }])
    }
  })

  test('reports after a timeout if its disk hangs', () => {
    const { machine, ask } = machineOf('b')
    ask(termBy('a', 5))
    expect(machine.nextDeadline()).toBe(UNIT_LIMITS.storeTermMs)
    expect(machine.handle([], UNIT_LIMITS.storeTermMs)).toMatchObject([{ message: { type: 'report' } }])
  })

  test('follows the same coordinator after a restart', () => {
    const term = termBy('a', 5)
    expect(machineOf('b', { type: 'termRestored', term }).ask(term)).toEqual([{ type: 'storeTerm', term }])
  })

  test.each<[string, AllocationInput, number]>([
    ['has followed a later term', { type: 'termRestored', term: termBy('f', 9) }, 10],
    ['has followed another of that number', { type: 'termRestored', term: termBy('f', 1) }, 3],
    ['has followed none, and knows of a later fence', { type: 'termSeen', number: 9 }, 10],
  ])('makes the coordinator use a higher term if it %s', (_, known, number) => {
    const coordinator = machineOf('a', { type: 'offer', offer: JOB })
    for (const effect of machineOf('b', known).ask(coordinator.machine.term))
      if (effect.type === 'send')
        coordinator.receive('b', decodeAllocation(Buffer.from(encodeAllocation(effect.message)))!)
    coordinator.elect(coordinator.machine.termMin(0))
    expect(coordinator.machine.term).toEqual(termBy('a', number))
  })

  test('as coordinator compares no offers before its own report', () => {
    const shardsOf = (shards: number): Offer => ({ ...JOB, placement: 'spread', shards })
    const { machine, submit, receive } = machineOf('a', { type: 'offer', offer: shardsOf(8) })
    const { term } = machine
    const report = { type: 'report', term, number: 1, order: 0, holds: [] } as const
    const refused = [
      ...receive('b', { ...report, offers: [shardsOf(16)] }),
      ...receive('c', { ...report, offers: [shardsOf(8)] }),
      ...submit({ type: 'termStored', term }),
    ].filter(
      (one) => one.type === 'send' && one.message.type === 'orders' && one.message.mismatched.length > 0,
    )
    expect(refused).toMatchObject([{ to: uidOf('b') }])
  })
})

test('each restart on one disk begins in a later term, even with no record and the same clock', async () => {
  const disk = new MemoryPart()
  for (const number of [1, 2, 3]) {
    const { work, fences } = working('a', 'a', { disk })
    await work.load()
    work.offer(JOB, { isPersisted: false, intervalMs: 1000, start: async () => ({}) })
    await settled()
    expect(fences().map(termOf)).toEqual([number])
    await work.close()
  }
})

describe('the store', () => {
  function opened() {
    const [node, part, confirmed] = [new ScriptedNode(), new MemoryPart(), [] as number[]]
    return {
      node,
      part,
      confirmed,
      store: new TermStore(part, node.runtime, ({ number }) => confirmed.push(number)),
    }
  }

  test('writes only the last term that arrives during a write', async () => {
    const { part, confirmed, store } = opened()
    const { passed, open } = gate()
    part.delay = () => passed
    for (const number of [1, 2, 3]) store.store(termBy('a', number))
    open()
    await store.close()
    expect([confirmed, await store.load()]).toEqual([[1, 3], termBy('a', 3)])
  })

  test('does not block on a full disk, warns once, and retries', async () => {
    const { node, part, confirmed, store } = opened()
    for (const number of [1, 2]) {
      part.fault = new Error('full')
      store.store(termBy('a', number))
      await settled()
      expect(confirmed).toContain(number)
      await node.pass(20_000)
      part.fault = undefined
      await node.pass(5000)
      expect(await store.load()).toEqual(termBy('a', number))
      expect([node.warnings.length, node.waitMs]).toEqual([number, undefined])
    }
  })

  test.each([true, false])('retries once on close, and leaves no timer (disk space: %s)', async (hasRoom) => {
    const { node, part, store } = opened()
    part.fault = new Error('full')
    store.store(termBy('a', 1))
    await settled()
    if (hasRoom) part.fault = undefined
    await store.close()
    expect([await store.load(), node.waitMs]).toEqual([hasRoom ? termBy('a', 1) : undefined, undefined])
  })

  test('warns about a malformed term', async () => {
    const { node, part, store } = opened()
    part.records.set('term', Buffer.from('{"number":-1}'))
    expect([await store.load(), node.warnings.length]).toEqual([undefined, 1])
  })
})
