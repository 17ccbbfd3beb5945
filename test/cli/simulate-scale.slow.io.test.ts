import { expect, test } from 'vitest'
import { checkMemory, memoryMiBFor } from '../../src/lab/commands/simulate/scale/scale.js'
import { SkeinProcess } from './process.js'

test('many nodes start at once, some are killed, and all agree both times', async () => {
  const flags = ['--scenario', 'scale', '--nodes', '60', '--crash', '2', '--json']
  const skein = new SkeinProcess(['simulate', ...flags])
  expect(await skein.ended).toBe(0)
  expect(skein.lines.map((line) => JSON.parse(line))).toMatchObject([
    { scenario: 'form', nodes: 60, ok: true, falseUnreachable: 0 },
    { scenario: 'crash:2', nodes: 58, ok: true, falseUnreachable: 0 },
  ])
})

test('a cluster that does not fit into memory is refused, with the size that does', () => {
  const room = memoryMiBFor(1000)
  expect(() => checkMemory(1000, room)).not.toThrow()
  expect(() => checkMemory(1000, room - 1)).toThrow(/there is room for 990$/)
})
