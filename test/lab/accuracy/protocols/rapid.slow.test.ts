import { describe, expect, test } from 'vitest'
import { PROTOCOLS } from '../../../../src/lab/accuracy/protocols/protocols.js'
import { Configuration, OBSERVERS } from '../../../../src/lab/accuracy/protocols/rapid/configuration.js'
import { CutDetector } from '../../../../src/lab/accuracy/protocols/rapid/rapid-node.js'
import type { Testbed } from '../../../../src/lab/accuracy/protocols/testbed.js'

const allNodes = (size: number): number[] => Array.from({ length: size }, (_, node) => node)

function cluster(size: number): Testbed {
  const rapid = PROTOCOLS.find(({ name }) => name === 'rapid')!
  const testbed = rapid.create({ size, seed: 1, removes: true }, rapid.intervalMs)
  testbed.clock.runFor(5000)
  return testbed
}

describe('a Rapid configuration', () => {
  test.each([12, 100])('of %i members has ten different observers for each', (size) => {
    const view = new Configuration(3, allNodes(size))
    for (const subject of allNodes(size)) {
      const observers = view.observersOf(subject)
      expect(new Set(observers).size).toBe(OBSERVERS)
      expect(observers).not.toContain(subject)
      for (const observer of observers) expect(view.subjectsOf(observer)).toContain(subject)
    }
  })

  test('gets a new topology with every change', () => {
    const first = new Configuration(0, allNodes(50))
    const next = first.without([7])
    expect(next.has(7)).toBe(false)
    expect(next.subjectsOf(1)).not.toEqual(first.subjectsOf(1))
  })
})

describe('a cut', () => {
  const view = new Configuration(0, allNodes(100))
  const alert = (cuts: CutDetector, subject: number, times: number): void => {
    for (const observer of view.observersOf(subject).slice(0, times)) cuts.alert(subject, observer)
  }

  test('requires nine of ten observers', () => {
    const cuts = new CutDetector(view)
    alert(cuts, 5, 8)
    expect(cuts.cut()).toEqual([])
    alert(cuts, 5, 9)
    expect(cuts.cut()).toEqual([5])
  })

  test('waits for a member with three to eight alerts, but not with two', () => {
    const cuts = new CutDetector(view)
    alert(cuts, 5, 10)
    alert(cuts, 6, 2)
    expect(cuts.cut()).toEqual([5])
    alert(cuts, 6, 3)
    expect(cuts.cut()).toEqual([])
    alert(cuts, 6, 9)
    expect(cuts.cut()).toEqual([5, 6])
  })

  test('counts implicit alerts from failed observers', () => {
    const cuts = new CutDetector(view)
    const [observer] = view.observersOf(5)
    alert(cuts, observer!, 10)
    for (const other of view.observersOf(5).slice(2)) cuts.alert(5, other)
    expect(cuts.cut().sort()).toEqual([5, observer!].sort())
  })
})

describe('a Rapid cluster', () => {
  test('removes a rack in one change of view, everywhere', () => {
    const testbed = cluster(60)
    for (const node of [3, 17, 40]) testbed.crash(node, 'silent')
    testbed.clock.runFor(20_000)
    expect(Math.max(...testbed.meter.detectedAfterMs('cluster'))).toBeLessThan(10_000)
    expect(testbed.meter.viewChanges()).toBe(1)
    expect(testbed.meter.mistakes('node').atMs).toEqual([])
  })

  test('keeps a member whose heartbeats do not reach one of its observers', () => {
    const testbed = cluster(60)
    const [subject] = testbed.subjectsOf(0)
    testbed.cut(subject!, 0)
    testbed.meter.sever(0, subject!)
    testbed.clock.runFor(60_000)
    expect(testbed.meter.detectedAfterMs('link')[0]).toBeLessThan(10_000)
    expect(testbed.meter.mistakes('node').atMs).toEqual([])
  })
})
