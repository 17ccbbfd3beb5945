import { expect, it } from 'vitest'
import { Moves } from '../../../src/core/founding/moves.js'

const at = (port: number) => ({ host: '10.0.0.1', port })
const node = (nodeId: string, port: number) => ({ nodeId, address: at(port), uid: '0000000000000001' })

function setUp(refusing: readonly number[]) {
  const lastMembers = [
    { nodeId: 'a', address: at(1) },
    { nodeId: 'b', address: at(2) },
    { nodeId: 'c', address: at(3), isFormer: true },
  ]
  const moves = new Moves({ lastMembers, self: node('a', 1) }, { has: ({ port }) => refusing.includes(port) })
  return { moves, ports: () => moves.lastMembers()?.map(({ address }) => address.port) }
}

it('remembers a new address once the old one refuses, and the old one when it is heard there again', () => {
  const { moves, ports } = setUp([3])
  moves.linkUp(node('b', 12))
  moves.linkUp(node('stranger', 14))
  expect(ports()).toBeUndefined()
  moves.refused(at(2))
  moves.linkUp(node('c', 13))
  expect(ports()).toEqual([1, 12, 13])
  expect(moves.lastMembers()?.[2]?.isFormer).toBe(true)
  moves.linkUp(node('b', 2))
  expect(ports()).toEqual([1, 2, 13])
})

it('looks for a namesake that remembers nothing at its new address, and leaves the vote at the old one', () => {
  const { moves, ports } = setUp([2])
  moves.linkUp(node('b', 12))
  moves.spoke(node('b', 12), false)
  const lastMembers = moves.lastMembers() ?? []
  expect(lastMembers.slice(1, 3)).toEqual([
    { nodeId: 'b', address: at(2) },
    { nodeId: 'b', address: at(12), isFormer: true },
  ])
  moves.spoke(node('b', 12), true)
  expect(ports()).toEqual([1, 12, 3])

  const restarted = new Moves({ lastMembers, self: node('a', 1) }, { has: ({ port }) => port === 2 })
  restarted.linkUp(node('b', 22))
  restarted.spoke(node('b', 22), false)
  expect(restarted.lastMembers()?.map(({ address }) => address.port)).toEqual([1, 2, 22, 3])
})
