/** What a process stores of its cluster, and what its next incarnation or process inherits. */
import { expect, it } from 'vitest'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import type { StoredMember } from '../../../src/cluster/founding/last-members.js'
import { NodeLifecycle } from '../../../src/cluster/lifecycle/node-lifecycle.js'
import type { ClusterEvent } from '../../../src/membership/model/model.js'
import { aMember, aState } from '../../support/members.js'

const at = (n: number) => aMember(n).address

/** `writes` stands for the disk: the process starts from its last entry. */
function startProcess(writes: (readonly StoredMember[])[], seeds = [at(1)]) {
  const clock = new VirtualClock()
  let state: ReturnType<typeof aState> | undefined
  const store = { write: (stored: readonly StoredMember[]) => void writes.push(stored) }
  const lifecycle = new NodeLifecycle(
    { seeds, minMembers: 1, rejoin: true },
    { clock, random: () => 0, store, state: () => state },
  )
  lifecycle.memory.restore(writes.at(-1) ?? [])
  const see = (numbers: readonly number[], forMs = 1000) => {
    state = aState(numbers.map((n) => aMember(n)))
    lifecycle.membersChanged()
    clock.runFor(forMs)
  }
  return { lifecycle, see, clock, writes }
}

it.each([
  [3, 6],
  [600, 1000],
])('batches changes among %i members for %i ms', (count, delayMs) => {
  const { see, writes } = startProcess([])
  see(Array.from({ length: count }, (_, i) => i + 1))
  see([1, 2], delayMs - 1)
  expect(writes).toHaveLength(1)
  see([1], 1)
  expect(writes).toHaveLength(2)
})

it('does not write what is stored already, and leaves no timer', () => {
  const { see, writes } = startProcess([])
  see([1, 2])
  const next = startProcess(writes)
  next.see([1, 2], 0)
  next.lifecycle.ended({ reason: 'closed', detail: '' })
  expect([writes.length, next.clock.nextEventMs()]).toEqual([1, undefined])
})

it('remembers only the other cluster after yielding, until it is a member again', () => {
  const { see, writes, lifecycle } = startProcess([])
  see([1, 2])
  lifecycle.ended({ reason: 'yielded', detail: '', next: { seeds: [at(9)] } })
  const next = startProcess(writes)
  for (const { inherited } of [lifecycle, next.lifecycle])
    expect(inherited).toMatchObject({ lastMembers: [], clusterAt: [at(9)] })
  next.see([1])
  expect(startProcess(writes).lifecycle.inherited).toMatchObject({
    lastMembers: [{ uid: aMember(1).uid }],
    clusterAt: [],
  })
})

it.each([
  [[1, 7], false],
  [[7], true],
  [[], false],
])('F5: after seeds 1 and 2, seeds %j are new: %s', (seeds, areNew) => {
  const { see, writes } = startProcess([], [at(1), at(2)])
  see([1, 2])
  const next = startProcess(writes, seeds.map(at))
  expect(next.lifecycle.inherited.hasNewSeeds).toBe(areNew)
  next.see([1])
  expect(next.lifecycle.inherited.lastMembers).toHaveLength(areNew ? 1 : 2)
})

it('passes the same members to its next incarnation with and without a store', () => {
  const views = [[1], [1, 2], [1, 2, 3, 4], [1, 2, 4], [1, 2, 4, 5], [1, 5], [1, 5, 6]]
  const inheritedAfter = (seen: readonly number[][], store: { write(): void } | undefined) => {
    const clock = new VirtualClock()
    let state = aState([aMember(1)])
    const ports = { clock, random: () => 0, store, state: () => state }
    const lifecycle = new NodeLifecycle({ seeds: [at(1)], minMembers: 1, rejoin: true }, ports)
    for (const view of seen) {
      const before = state.members
      state = aState(view.map((n) => aMember(n)))
      lifecycle.membersChanged()
      for (const member of before.toReversed())
        if (!state.members.some(({ uid }) => uid === member.uid))
          lifecycle.membersChanged({ type: 'memberRemoved', member } as ClusterEvent)
      clock.runFor(1000)
    }
    state = aState([aMember(1, { status: 'down' })])
    lifecycle.ended({ reason: 'downed', detail: '' })
    return lifecycle.inherited.lastMembers
  }
  for (let count = 1; count <= views.length; count++) {
    const seen = views.slice(0, count)
    expect(inheritedAfter(seen, undefined)).toEqual(inheritedAfter(seen, { write() {} }))
  }
  expect(inheritedAfter(views, undefined)).toHaveLength(6)
})
