/** What one node concludes from what others say, question by question. */
import { describe, expect, test } from 'vitest'
import type { ContactAnswer } from '../../src/bootstrap/contact.js'
import { Coordinator, type CoordinatorSettings } from '../../src/bootstrap/coordinator.js'
import type { BootstrapEffect, BootstrapInput } from '../../src/bootstrap/coordinator-io.js'
import { BOOTSTRAP_LIMITS } from '../../src/bootstrap/limits.js'
import type { Address } from '../../src/core/model/address.js'
import { DEFAULTS } from './world.js'

const point = (number: number): Address => ({ host: `10.0.0.${number}`, port: 7626 })
const uidOf = (number: number): string => number.toString(16).padStart(16, '0')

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

function answered(number: number, said: Partial<ContactAnswer> = {}): BootstrapInput {
  const address = { host: `10.0.0.${number}`, port: 7355 }
  const answer = {
    cluster: 'w',
    uid: uidOf(number),
    nodeId: `n${number}`,
    address,
    members: [],
    mayFound: true,
    founder: undefined,
    ...said,
  }
  return { type: 'answered', contactPoint: point(number), answer }
}

const found = (...numbers: number[]): BootstrapInput => ({ type: 'found', contactPoints: numbers.map(point) })
const decisions = (effects: readonly BootstrapEffect[]) => effects.filter(({ type }) => type === 'decided')

describe('a candidate', () => {
  const many = Array.from({ length: 99 }, (_, index) => index + 2)
  const settings = { contactAllPoints: false, probeTimeoutMs: 500, stableMarginMs: 2000 }

  test('founds with the word of as many as are required', () => {
    const node = new Alone(settings)
    node.at(0, found(...many))
    node.at(10, answered(2))
    // Only now it is a candidate, and asks again.
    node.at(800)
    node.at(810, answered(2, { founder: uidOf(1) }))
    expect(decisions(node.at(2000))).toEqual([
      { type: 'decided', decision: 'found', seeds: [{ host: '10.0.0.1', port: 7355 }] },
    ])
  })

  test('counts a word for no longer than whoever gave it holds to it, however long its own list is', () => {
    const node = new Alone({ ...settings, stableMarginMs: 5000 })
    node.at(0, found(...many))
    node.at(10, answered(2))
    // Only now it is a candidate, and asks again.
    node.at(800)
    node.at(810, answered(2, { founder: uidOf(1) }))
    // By its own interval it would ask again after seven seconds; the other may have named somebody else since.
    expect(decisions(node.at(5000))).toEqual([])
    expect(node.coordinator.waiting).toEqual({ for: 'agreement', agreeing: 1, required: 2 })
  })
})

describe('a node that has named a founder and hears no more of it', () => {
  /** It names node 0, which falls silent; node 2 goes on answering. */
  function bound(): Alone {
    const node = new Alone({ contactAllPoints: false, stableMarginMs: 0 })
    node.at(0, found(0, 2))
    node.at(10, answered(0), answered(2))
    expect(node.coordinator.answer(20).founder).toBe(uidOf(0))
    node.at(1500)
    node.at(4500, { type: 'silent', contactPoint: point(0), fault: 'timeout' }, answered(2))
    return node
  }

  test('names nobody else for a minute: it may have founded a cluster', () => {
    const node = bound()
    expect(node.coordinator.answer(5000).founder).toBeUndefined()
    const { wordBindsMs } = BOOTSTRAP_LIMITS
    node.at(wordBindsMs)
    node.at(wordBindsMs + 10, answered(2))
    expect(node.coordinator.answer(wordBindsMs + 20).founder).toBeUndefined()
    expect(node.coordinator.answer(wordBindsMs + 21).founder).toBe(uidOf(1))
  })

  test('is free at once when another process answers at that address', () => {
    const node = bound()
    node.at(6000)
    node.at(6010, answered(0, { uid: uidOf(99) }))
    expect(node.coordinator.answer(6020).founder).toBe(uidOf(99))
  })
})

test('a founder tells everybody, also those whose answers were under way when it decided or founded', () => {
  const node = new Alone({ requiredContactPoints: 2, contactAllPoints: false, stableMarginMs: 0 })
  const ask = (...numbers: number[]) => numbers.map((each) => ({ type: 'ask', contactPoint: point(each) }))
  expect(node.at(0, found(2, 3, 4))).toEqual(expect.arrayContaining(ask(2, 3, 4)))
  node.at(10, answered(2))
  expect(node.at(200)).toEqual(ask(2))
  expect(decisions(node.at(210, answered(2, { founder: uidOf(1) })))).toMatchObject([{ decision: 'found' }])
  node.at(211, answered(3))
  expect(node.at(212, { type: 'founded' })).toEqual(ask(2, 3))
  expect(node.at(213, answered(4))).toEqual(ask(4))
  node.at(214, answered(2), answered(3))
  expect(node.at(215, answered(4))).toContainEqual({ type: 'over' })
})

test('a node is never its own way into a cluster: an earlier incarnation may still be named at its address', () => {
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
    expect(decisions(node.at(10, { type: 'told', seeds }))).toEqual([{ type: 'decided', decision, seeds }])
  }
})

test('an answer of another cluster is none', () => {
  const node = new Alone({})
  node.at(0, found(2))
  const effects = node.at(10, answered(2, { cluster: 'other', members: [{ host: '10.0.0.2', port: 7355 }] }))
  expect(effects).toContainEqual({ type: 'hangUp', contactPoint: point(2) })
  expect(node.coordinator.contactPoints()[0]?.fault).toBe('it belongs to cluster other')
})

test('a list that changes starts the margin anew, each time', () => {
  const node = new Alone({ requiredContactPoints: 1, contactAllPoints: false, stableMarginMs: 5000 })
  node.at(0, found(2))
  node.at(4000, found(2, 3))
  node.at(8000, found(3))
  expect(decisions(node.at(12_999, found(3)))).toEqual([])
  expect(decisions(node.at(13_000))).toMatchObject([{ decision: 'found' }])
})

test('discovery that fails is asked less and less often, down to a bound, and as often as before once it answers', () => {
  const node = new Alone({ lookupIntervalMs: 1000, random: () => 1 })
  let nowMs = 0
  /** Until it looks up again. */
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
