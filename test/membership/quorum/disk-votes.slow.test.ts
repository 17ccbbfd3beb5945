/** Q8: which side survives beside members that do not announce whether they have a disk. */
import { expect, test } from 'vitest'
import { TestMachines, type TestNode } from '../machines.js'

/** `layout` has one letter for each node: `d` with a disk, `g` without, and `?` for no announcement. */
function cluster(layout: string) {
  const net = new TestMachines()
  for (const [index, kind] of [...layout].entries()) {
    net.start(index + 1, kind === '?' ? {} : { hasDisk: kind === 'd' })
    net.run(1000)
  }
  const group = (numbers: string) => [...numbers].map((n) => net.nodes[Number(n) - 1] as TestNode)
  const survivorsOfCut = (side: string) => {
    const left = group(side)
    for (const a of left) for (const b of net.nodes) if (!left.includes(b)) net.cut(a, b)
    net.run(20_000)
    return net.nodes.flatMap((node, index) => (node.alive ? index + 1 : [])).join('')
  }
  return { net, group, survivorsOfCut }
}

test.each([
  ['ggggg', '12', '345'],
  ['dgggg', '1', '1'],
  ['gddgg', '2', '2'],
  ['gddgg', '3', '1245'],
  ['dddggg?', '12', '34567'],
])('of %s, a cut around %s leaves %s', (layout, side, survivors) => {
  expect(cluster(layout).survivorsOfCut(side)).toBe(survivors)
})

test('the disks count alone once the last member without an announcement has left', () => {
  const { net, group, survivorsOfCut } = cluster('dddggg?')
  const [last] = group('7') as [TestNode]
  net.input(last, { type: 'leave', uid: last.self.uid })
  net.run(3000)
  expect(survivorsOfCut('12')).toBe('12')
})

test('while that member is down but not removed, most members are no quorum without the disks', () => {
  const { net, group, survivorsOfCut } = cluster('dddgggg?')
  const [third, last] = group('38') as [TestNode, TestNode]
  for (const node of net.nodes.slice(0, 7)) net.cut(node, last)
  for (const a of group('12')) for (const b of group('34567')) net.cut(a, b)
  net.input(third, { type: 'down', uid: last.self.uid })
  expect(survivorsOfCut('12')).toBe('')
})
