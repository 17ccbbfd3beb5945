/** Fencing tokens rise, whatever an owner does behind a partition. */

import fc from 'fast-check'
import { expect, test } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import type { ClusterState } from '../../../src/membership/model/model.js'
import {
  fencingToken,
  firstFence,
  lastFence,
  restartFence,
  termAt,
  termOf,
} from '../../../src/services/units/allocation/fencing-token.js'
import { AllocationMachine } from '../../../src/services/units/allocation/machine.js'
import type { AllocationInput } from '../../../src/services/units/allocation/machine-io.js'

const term = fc.integer({ min: 1, max: 2 ** 32 - 2 })
const assignmentNumber = fc.integer({ min: 0, max: 254 })

test('the tokens of an owner that keeps restarting a unit stay below those of the next owner and the next term', () => {
  fc.assert(
    fc.property(
      term,
      assignmentNumber,
      fc.integer({ min: 0, max: 600 }),
      (term, assignmentNumber, starts) => {
        let fence = fencingToken(term, assignmentNumber)
        for (let i = 0; i < starts; i++) {
          const next = restartFence(fence)
          expect(next).toBe(i < 255 ? fence + 1 : fence)
          fence = next
        }
        expect(fence).toBeLessThanOrEqual(lastFence(fencingToken(term, assignmentNumber)))
        expect(fence).toBeLessThan(fencingToken(term, assignmentNumber + 1))
        expect(fence).toBeLessThan(fencingToken(term + 1, 0))
        expect(termOf(fence)).toBe(term)
        expect(fence).toBeLessThanOrEqual(2 ** 48)
      },
    ),
  )
})

test('a first token is above all known ones, including those of earlier releases', () => {
  fc.assert(
    fc.property(
      term,
      assignmentNumber,
      fc.integer({ min: 0, max: 2 ** 47 }),
      (term, assignmentNumber, known) => {
        const fence = firstFence(fencingToken(term, assignmentNumber), known)
        expect(fence).toBeGreaterThan(known)
        expect(fence).toBeGreaterThanOrEqual(fencingToken(term, assignmentNumber))
      },
    ),
  )
})

const DATE_MS = Date.UTC(2026, 0, 1)
const OFFER = { group: 'one', placement: 'oldest', shards: 0, standBy: undefined } as const

/** The first fencing token of a new cluster without history, formed at `nowMs` on the founder's clock. */
function fenceWhenFounded(startedMs: number, nowMs: number, ...others: readonly string[]): number {
  const self = makeUid(startedMs, 0)
  const machine = new AllocationMachine(self, 0)
  const members = [self, ...others].map((uid, index) => ({
    uid,
    nodeId: uid,
    address: { host: 'h', port: 1 },
    status: index === 0 ? 'up' : 'joining',
    reachability: 'reachable',
    upNumber: index + 1,
  }))
  const state = { members, self: members[0], fenced: false } as unknown as ClusterState
  const submit = (...inputs: AllocationInput[]) => machine.handle(inputs, nowMs)
  submit({ type: 'state', state }, { type: 'offer', offer: OFFER })
  const { uid } = state.self
  const elected = { term: machine.termMin(nowMs), holders: new Set([uid]), recovered: undefined }
  const orders = submit({ type: 'coordination', view: { coordinator: uid, elected, leaseTerm: 0 } }).flatMap(
    (effect) =>
      effect.type === 'send' && effect.to === uid
        ? ({ type: 'message', from: uid, message: effect.message } as const)
        : [],
  )
  const [start] = submit(...orders).filter((effect) => effect.type === 'start')
  return start?.fence ?? 0
}

test('a later cluster starts with higher tokens, even without any history', () => {
  const first = fenceWhenFounded(DATE_MS, 40)
  expect(fenceWhenFounded(DATE_MS + 300, 40)).toBeGreaterThan(first)
  // This founder started before the first one, but waited for other nodes.
  expect(fenceWhenFounded(DATE_MS - 60_000, 70_000)).toBeGreaterThan(first)
  // The founder's clock is behind, but that of a joining member is correct.
  const newcomer = makeUid(DATE_MS + 5000, 0)
  expect(fenceWhenFounded(DATE_MS - 3_600_000, 10, newcomer)).toBeGreaterThan(first)
})

test('a later date gives a higher token, and the latest date leaves spare terms', () => {
  const date = fc.integer({ min: 0, max: 2 ** 42 - 1 })
  fc.assert(
    fc.property(date, fc.integer({ min: 8, max: 1e6 }), (dateMs, laterMs) => {
      const [before, after] = [termAt(dateMs), termAt(dateMs + laterMs)]
      const fence = fencingToken(after.number, after.assignmentNumbers + 1)
      const isWithinRange = dateMs + laterMs < 4e12
      if (isWithinRange)
        expect(fence).toBeGreaterThan(fencingToken(before.number, before.assignmentNumbers + 1))
      expect(fencingToken(after.number + 1, 1)).toBeGreaterThan(lastFence(fence))
      expect(after.assignmentNumbers).toBeLessThan(128)
    }),
  )
})
