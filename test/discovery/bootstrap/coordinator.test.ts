/** The decisions of one bootstrap coordinator. */
import { expect, test } from 'vitest'
import type { Address } from '../../../src/base/address.js'
import type { ContactAnswer } from '../../../src/discovery/bootstrap/contact.js'
import { Coordinator, type CoordinatorSettings } from '../../../src/discovery/bootstrap/coordinator.js'
import type { BootstrapEffect, BootstrapInput } from '../../../src/discovery/bootstrap/coordinator-io.js'
import { BOOTSTRAP_LIMITS } from '../../../src/discovery/bootstrap/limits.js'
import { uidOf } from '../../support/members.js'
import { DEFAULTS } from './world.js'

const point = (number: number): Address => ({ host: `10.0.0.${number}`, port: 7626 })

/** Node 1 among others; each `at` is one call. */
class Alone {
  readonly coordinator: Coordinator

  constructor(settings: Partial<CoordinatorSettings>) {
    const self = { uid: uidOf(1), nodeId: 'n1', address: { host: '10.0.0.1', port: 7355 } }
    this.coordinator = new Coordinator({
      ...DEFAULTS,
      requiredContactPoints: 2,
      random: () => 0.5,
      ...settings,
      self,
    })
  }

  at(nowMs: number, ...inputs: BootstrapInput[]): readonly BootstrapEffect[] {
    return this.coordinator.handle(inputs, nowMs)
  }
}

function answered(number: number, fields: Partial<ContactAnswer> = {}): BootstrapInput {
  const address = { host: `10.0.0.${number}`, port: 7355 }
  const answer = {
    cluster: 'w',
    uid: uidOf(number),
    nodeId: `n${number}`,
    address,
    members: [],
    mayFound: true,
    ...fields,
  }
  return { type: 'answered', contactPoint: point(number), answer }
}

const found = (...numbers: number[]): BootstrapInput => ({ type: 'found', contactPoints: numbers.map(point) })
const decisions = (effects: readonly BootstrapEffect[]) => effects.filter(({ type }) => type === 'decided')

test('never uses its own address as a seed', () => {
  const node = new Alone({ newClusterEnabled: false })
  node.at(0, found(2))
  const own = { host: '10.0.0.1', port: 7355 }
  expect(decisions(node.at(10, answered(2, { members: [own] })))).toEqual([])
  node.at(2000)
  const other = { host: '10.0.0.3', port: 7355 }
  expect(decisions(node.at(2010, answered(2, { members: [own, other] })))).toEqual([
    { type: 'decided', decision: 'join', seeds: [other] },
  ])
})

test('an operator names members to join through, or this node itself to found a cluster', () => {
  const [own, other] = [1, 3].map((number) => ({ host: `10.0.0.${number}`, port: 7355 }))
  for (const [seed, decision] of [
    [own, 'found'],
    [other, 'join'],
  ] as const) {
    const node = new Alone({ requiredContactPoints: 9 })
    node.at(0, found(2))
    const seeds = [seed as Address]
    expect(decisions(node.at(10, { type: 'seedsGiven', seeds }))).toEqual([
      { type: 'decided', decision, seeds },
    ])
  }
})

test('ignores an answer with another cluster name', () => {
  const node = new Alone({})
  node.at(0, found(2))
  const effects = node.at(10, answered(2, { cluster: 'other', members: [{ host: '10.0.0.2', port: 7355 }] }))
  expect(effects).toContainEqual({ type: 'disconnect', contactPoint: point(2) })
  expect(node.coordinator.contactPoints()[0]?.fault).toBe('it belongs to cluster other')
})

test('every change of the list restarts the stable margin', () => {
  const node = new Alone({ requiredContactPoints: 1, contactAllPoints: false, stableMarginMs: 5000 })
  node.at(0, found(2))
  node.at(4000, found(2, 3))
  node.at(8000, found(3))
  expect(node.at(12_999, found(3)).map(({ type }) => type)).not.toContain('discovered')
  expect(node.at(13_000)).toMatchObject([{ discovered: { isStable: true, isComplete: true } }])
})

test('backs off from a failing discovery, and resets the back-off when it recovers', () => {
  const node = new Alone({ lookupIntervalMs: 1000, random: () => 1 })
  let nowMs = 0
  /** The delay until the next lookup. */
  const pauseMs = (answer: BootstrapInput) => {
    const sinceMs = nowMs
    let effects = node.at(nowMs, answer)
    while (!effects.some(({ type }) => type === 'lookUp')) {
      nowMs = node.coordinator.nextDeadline()!
      effects = node.at(nowMs)
    }
    return nowMs - sinceMs
  }
  node.at(0)
  for (const _ of [1, 2]) {
    const pauses = Array.from({ length: 40 }, () => pauseMs({ type: 'lookupFailed', fault: 'no word' }))
    expect(pauses.slice(0, 3)).toEqual([1000, 2000, 4000])
    expect(Math.max(...pauses)).toBe(BOOTSTRAP_LIMITS.lookupBackoffMaxMs)
    expect(pauseMs(found())).toBeLessThan(2000)
  }
})
