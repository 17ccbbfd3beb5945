/** What `skein load` prints once, and what it prints only on request. */
import { expect, it } from 'vitest'
import { painter } from '../../../src/cli/style.js'
import { overloadLines, resultLines } from '../../../src/lab/commands/load/result-lines.js'
import { RepeatedWarnings } from '../../../src/lab/live/repeated-warnings.js'
import { CUT, result } from './results.js'

const plain = painter(false)

it('names membership messages only with --details', () => {
  expect(resultLines(CUT, plain, false).join()).not.toContain('initJoin')
  expect(resultLines(CUT, plain, true).join()).toContain('initJoin')
})

it('warns once about all overloaded scenarios', () => {
  const overloaded = ['add:1', 'crash:1'].map((scenario) => result({ scenario, overloaded: true }))
  expect(overloadLines([result({}), ...overloaded], plain)[1]).toMatch(
    /^Timings are unreliable in add:1, crash:1\./,
  )
  expect(overloadLines([result({})], plain)).toEqual([])
})

it('prints each kind of warning once, up to a bound, and counts all others', () => {
  const lines: string[] = []
  const warnings = new RepeatedWarnings((line) => lines.push(line))
  for (let node = 0; node < 100; node++)
    for (const topic of ['buy', 'sell'])
      warnings.add({ code: 'FAILED', message: `node-${node}: ${topic} failed` })
  expect(lines).toEqual(['Warning [FAILED]: node-0: buy failed', 'Warning [FAILED]: node-0: sell failed'])
  for (let kind = 0; kind < 70; kind++) warnings.add({ code: `CODE_${kind}`, message: '' })
  warnings.summarise()
  expect(lines.slice(64)).toEqual(['Repeated warnings that were not shown: 198 FAILED, 8 of other kinds'])
})
