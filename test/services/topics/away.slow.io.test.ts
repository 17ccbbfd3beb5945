/** A briefly unreachable member misses no message. */
import { afterAll, expect, it } from 'vitest'
import type { Cluster } from '../../../src/node/skein-node.js'
import { waitFor } from '../../support/wait.js'
import { bytesOf, ToolNodes, textOf } from './support.js'

const nodes = new ToolNodes()
afterAll(() => nodes.end())

it('receives queued messages once and in order, while its group uses other members', async () => {
  const [a, b, c] = (await nodes.form(3)) as [Cluster, Cluster, Cluster]
  const heard = { b: [] as string[], c: [] as string[], unit: [] as string[] }
  b.topic('news').subscribe((bytes) => void heard.b.push(textOf(bytes)))
  for (const node of [b, c]) {
    const name = node === b ? 'b' : 'c'
    node.topic('work').subscribe((bytes) => void heard[name].push(`work ${textOf(bytes)}`), { group: 'x' })
  }
  b.handle('skein:unit', (bytes) => {
    heard.unit.push(textOf(bytes.subarray(3)))
    return bytes.slice(3)
  })
  const { nodeId, uid, address } = b.self
  b.directory.put('unit/u', { nodeId, uid, fence: 1 })
  await waitFor(() => a.topic('work').members().length === 2 && a.directory.get('unit/u') !== undefined)

  nodes.network.cut(address, 'any')
  await waitFor(() => a.state.unreachable.length === 1)
  const numbers = ['1', '2', '3', '4']
  const answers = numbers.map((number) => a.unit('u').request(bytesOf(number)))
  for (const number of numbers) {
    expect(a.topic('news').publish(bytesOf(number))).toBe(1)
    a.topic('work').publish(bytesOf(number))
  }
  await waitFor(() => heard.c.length === numbers.length)
  expect([heard.b, heard.unit]).toEqual([[], []])

  nodes.network.heal(address, 'any')
  expect((await Promise.all(answers)).map(textOf)).toEqual(numbers)
  await waitFor(() => heard.b.length === numbers.length)
  expect(heard).toEqual({ b: numbers, c: numbers.map((number) => `work ${number}`), unit: numbers })
  expect(a.state.members.map(({ status }) => status)).toEqual(['up', 'up', 'up'])
})
