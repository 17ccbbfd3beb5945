/** What a bootstrap coordinator waits for, what it probes meanwhile, and how it ends. */

import { describe, expect, it } from 'vitest'
import { formatAddress } from '../../../src/base/address.js'
import type { ContactAnswer } from '../../../src/discovery/bootstrap/contact.js'
import { Coordinator, type CoordinatorSettings } from '../../../src/discovery/bootstrap/coordinator.js'
import type { BootstrapInput } from '../../../src/discovery/bootstrap/coordinator-io.js'
import { waitingText } from '../../../src/discovery/bootstrap/waiting.js'
import { uidOf } from '../../support/members.js'
import { addressOf, answerOf, nodeOf, point } from './answers.js'
import { DEFAULTS } from './world.js'

const found = (...numbers: number[]): BootstrapInput => ({ type: 'found', contactPoints: numbers.map(point) })
const answered = (n: number, fields: Partial<ContactAnswer> = {}): BootstrapInput => ({
  type: 'answered',
  contactPoint: point(n),
  answer: answerOf(n, fields),
})
const silent = (n: number): BootstrapInput => ({ type: 'silent', contactPoint: point(n), fault: 'refused' })
const asked = (n: number, isMember = false, from = n): BootstrapInput => ({
  type: 'asked',
  by: { uid: uidOf(n), contactPoint: formatAddress(point(from)), isMember },
})
const failed: BootstrapInput = { type: 'lookupFailed', fault: 'no word' }

/** Node 5. `at` returns a summary of its effects. */
function rig(settings: Partial<CoordinatorSettings> = {}) {
  const node = new Coordinator({
    ...DEFAULTS,
    requiredContactPoints: 2,
    stableMarginMs: 0,
    lookupIntervalMs: 100_000,
    random: () => 0,
    self: nodeOf(5),
    ...settings,
  })
  const at = (nowMs: number, ...inputs: BootstrapInput[]) =>
    node
      .handle(inputs, nowMs)
      .flatMap((effect) => {
        if ('contactPoint' in effect) return `${effect.type} ${effect.contactPoint.host.split('.')[3]}`
        if (effect.type === 'discovered') return effect.discovered.isComplete ? 'complete' : []
        if ('waiting' in effect) return `${effect.type} ${effect.waiting.for}`
        return effect.type === 'decided' ? effect.decision : effect.type
      })
      .join()
  return { node, at, dues: () => node.contactPoints().map(({ dueMs }) => dueMs) }
}

describe('the reason for waiting', () => {
  it('is reported after the first probes, and when it changes', () => {
    const { node, at } = rig()
    expect(node.nextDeadline()).toBeUndefined()
    expect([at(0), at(1), node.nextDeadline()]).toEqual(['lookUp', '', Number.POSITIVE_INFINITY])
    expect([at(2, found(6, 7)), at(3, silent(6)), at(4, silent(7)), at(5, found(6, 7))]).toEqual([
      'ask 6,ask 7',
      '',
      'waits contactPoints',
      '',
    ])
    expect(node.waiting).toEqual({
      for: 'contactPoints',
      answering: 1,
      required: 2,
      silent: [6, 7].map((n) => ({ address: point(n), fault: 'refused' })),
    })
    expect([at(6, failed), at(7, failed), at(8, found(6))]).toEqual([
      'waits discovery',
      '',
      'disconnect 7,waits contactPoints',
    ])
  })

  it.each<[string, Partial<CoordinatorSettings>, BootstrapInput[]]>([
    ['complete', {}, [answered(4, { mayFound: false }), answered(6)]],
    ['complete,waits founder', {}, [answered(4), answered(6)]],
    ['waits silent', {}, [silent(4), answered(6)]],
    ['complete', { contactAllPoints: false }, [silent(4), answered(6)]],
    ['waits discovery', { contactAllPoints: false }, [failed, answered(6)]],
    ['waits cluster', { newClusterEnabled: false }, [4, 6].map((n) => answered(n, { mayFound: false }))],
    ['waits contactPoints', {}, [silent(4), answered(6, { members: [addressOf(5)] })]],
    ['waits contactPoints', { requiredContactPoints: 3 }, [answered(4, answerOf(6)), answered(6)]],
    ['disconnect 4,waits contactPoints', {}, [answered(4, nodeOf(5)), silent(6)]],
    ['join,disconnect 4,disconnect 6,over', {}, [failed, answered(6, { members: [addressOf(6)] })]],
  ])('%s (%#)', (effects, settings, inputs) => {
    const { at } = rig(settings)
    at(0, found(4, 6))
    expect(at(0, ...inputs)).toBe(effects)
  })

  it('is the stable margin from the start, if the list is empty', () => {
    const { node, at } = rig({ requiredContactPoints: 1, stableMarginMs: 500 })
    at(9000, found())
    expect([node.waiting, node.nextDeadline()]).toEqual([{ for: 'stability', remainingMs: 500 }, 9500])
    expect(at(9500)).toBe('complete')
  })

  it('names at most five contact points', () => {
    const points = [1, 2, 3, 4, 5, 6].map((n) => ({ address: point(n), fault: 'x' }))
    expect(waitingText({ for: 'silent', silent: points })).toContain('10.0.0.5:7626 (x) and 1 more.')
    expect(waitingText({ for: 'silent', silent: points.slice(1) })).toContain('10.0.0.6:7626 (x).')
    expect(waitingText({ for: 'contactPoints', answering: 1, required: 3, silent: [] })).toContain(
      'lists no other nodes',
    )
  })
})

describe('a node that sends a probe', () => {
  it.each<[string, BootstrapInput, number[]]>([
    ['and was silent is asked back', asked(7), [1200, 100]],
    ['and has answered is not', asked(6), [1200, 1000]],
    ['as a member is, also from another address', asked(6, true, 9), [100, 1000]],
    ['and is unknown may be a silent one', asked(9), [1200, 500]],
    ['may be the node itself', asked(5), [1200, 1000]],
    ['may not say who it is', { type: 'asked', by: undefined }, [1200, 1000]],
  ])('%s', (_, input, dueMs) => {
    const { at, dues } = rig({ requiredContactPoints: 9, random: () => 1 })
    at(0, found(6, 7))
    at(0, answered(6), silent(7), input)
    expect(dues()).toEqual(dueMs)
  })
})

it('looks up sooner for an unknown sender, and at once after a change', () => {
  const { node, at } = rig({ lookupIntervalMs: 2000, random: () => 1 })
  at(100)
  at(100, found())
  expect(node.nextDeadline()).toBe(2500)
  at(200, asked(9))
  expect([node.nextDeadline(), at(300, { type: 'discoveryChanged' }, asked(9))]).toEqual([1100, 'lookUp'])
})

it.each([
  [100, found(), 1000],
  [100_000, failed, 50_000],
])('with lookups every %i ms, after %j the next is at %i', (lookupIntervalMs, input, dueMs) => {
  const { node, at } = rig({ lookupIntervalMs })
  at(0, input)
  expect(node.nextDeadline()).toBe(dueMs)
})

it('ignores unsolicited answers', () => {
  const { node, at } = rig({ requiredContactPoints: 9 })
  at(0, found(6))
  at(1, answered(6), silent(6), answered(6, { members: [addressOf(6)] }), answered(7), silent(7))
  expect(node.contactPoints()).toMatchObject([{ answer: answerOf(6), failures: 0 }])
})

it('closes a connection that would be idle for long', () => {
  const { at } = rig({ probeIntervalMs: 3000 })
  at(0, found(4, 6))
  at(0, answered(4))
  expect(at(0, answered(6))).toBe('disconnect 6,complete,waits founder')
})

describe('the end', () => {
  it('is a join through five members at most, the first of each list first', () => {
    const { node, at } = rig()
    at(0, found(6, 7))
    const effects = node.handle(
      [6, 7].map((n) => answered(n, { members: [n, 10 + n, 20 + n].map(addressOf) })),
      1,
    )
    expect(effects.find(({ type }) => type === 'decided')).toMatchObject({
      seeds: [6, 7, 16, 17, 26].map(addressOf),
    })
    expect(node.answer()).toEqual(answerOf(5, { mayFound: false }))
  })

  it('is a join if an operator names other nodes as well as this one', () => {
    expect(rig().at(0, { type: 'seedsGiven', seeds: [5, 6].map(addressOf) })).toBe('join,over')
    expect(rig({ newClusterEnabled: false }).node.answer().mayFound).toBe(false)
  })

  it('comes at the timeout, and later inputs are ignored', () => {
    const { node, at } = rig({ timeoutMs: 500 })
    at(1000, found(6))
    expect([node.nextDeadline(), at(1499, found(6)), at(1500)]).toEqual([
      1500,
      '',
      'gaveUp contactPoints,disconnect 6,over',
    ])
    expect([at(200_000, found(7)), node.nextDeadline(), node.waiting]).toEqual(['', undefined, undefined])
  })
})

it.each([found(), failed])('a change during a lookup that ends as %j triggers another lookup', (input) => {
  const { node, at } = rig()
  at(0)
  at(1, { type: 'discoveryChanged' })
  at(2, input)
  expect([node.nextDeadline(), at(100)]).toEqual([100, 'lookUp'])
  at(101, found())
  expect(node.nextDeadline()).toBe(100_101)
})

it('names the remembered members that are missing while too few contact points answer', () => {
  const { node, at } = rig({ remembered: ['n5', 'n6', 'n7'], requiredContactPoints: 3 })
  at(0, found(6, 7))
  expect(at(1, answered(6), silent(7))).toBe('waits lastMembers')
  expect(waitingText(node.waiting!)).toMatch(/missing: n7\./)
})

it('F4: reports a contact point that rejects this node', () => {
  const { node, at } = rig()
  at(0, found(6))
  const [effect] = node.handle(
    [{ type: 'silent', contactPoint: point(6), fault: '401', isRejected: true }],
    1,
  )
  expect(effect).toMatchObject({ discovered: { isRejected: true } })
})
