/** Plans that `docs/simulator.md` gives for what is still found. One that breaks no rule any more belongs in `plans`, or needs another seed. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { runPlan } from '../../src/lab/sim/run-plan.js'

const OPEN = new URL('open/', import.meta.url)
const manual = readFileSync(new URL('../../docs/simulator.md', import.meta.url), 'utf8')

it('the manual names these, and no others', () => {
  const named = new Set(manual.match(/(?<=test\/sim\/open\/)[\w-]+\.json/g))
  expect([...named].sort()).toEqual(readdirSync(OPEN).sort())
})

it.each(readdirSync(OPEN))('%s is still reported', async (name) => {
  const { violation } = await runPlan(readPlan(readFileSync(new URL(name, OPEN), 'utf8')))
  expect(violation?.rule).toBeDefined()
  expect(violation?.rule).not.toBe('neverThrows')
})
