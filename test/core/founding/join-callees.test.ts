import { expect, it } from 'vitest'
import { FORMER_SEEDS_MAX, JoinCallees } from '../../../src/core/founding/join-callees.js'
import { at, peer, range, Scene } from '../scene.js'

it('lets go of the oldest former seeds, and of no remembered member', () => {
  const { env } = new Scene(0, { lastMembers: range(1, 100).map((n) => peer(n)) })
  const callees = new JoinCallees(env, ({ port }) => port === 1)
  callees.add(range(2, 100).map(at))
  for (const n of range(1001, 1500)) {
    env.seeds = [at(n)]
    callees.choose()
    env.calls.connect('joining', at(n))
  }
  const kept = [...range(2, 100), ...range(1500 - FORMER_SEEDS_MAX, 1500)]
  expect(callees.all.map(({ port }) => port).sort((a, b) => a - b)).toEqual(kept)
  expect(range(1, 1500).filter((n) => env.calls.isCalled('joining', at(n)))).toEqual(kept)
})
