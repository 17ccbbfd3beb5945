/** A fault that changes nothing is reported, so that a plan cannot pass by testing less than it says. */
import { expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { runPlan } from '../../src/lab/sim/run-plan.js'

const FAULTS: readonly (readonly [fault: { kind: string; [field: string]: unknown }, report?: string])[] = [
  [{ kind: 'crash', nodes: [3] }],
  [{ kind: 'crash', nodes: [3] }, 'had no effect: its nodes had already been killed'],
  [{ kind: 'restart', nodes: [3] }, 'had no effect: its nodes were not running'],
  [{ kind: 'pause', nodes: [2, 3], forMs: 10 }, 'skipped nodes that were not running: 3'],
  [{ kind: 'down', nodes: [2], others: [3] }, 'found no running member to issue it'],
  [{ kind: 'reset', nodes: [1], others: [1] }, 'had no effect: one of its sides had no node'],
  [{ kind: 'reset', nodes: [1] }],
  [{ kind: 'clockJump', nodes: [1] }, 'had no effect: forMs is 0'],
  [{ kind: 'dateBack', nodes: [1] }, 'had no effect: forMs is 0'],
  [
    { kind: 'block', nodes: [1], others: [2], forMs: 10 },
    'ignored others, which only network faults and down use',
  ],
  [{ kind: 'down', nodes: [3] }],
]

it('reports exactly the faults that did not happen as written', async () => {
  const faults = FAULTS.map(([fault], i) => ({ ...fault, atMs: 10_000 + 100 * i }))
  const { skippedFaults } = await runPlan(
    readPlan(JSON.stringify({ seed: 1, nodes: 3, faultsMs: 12_000, faults })),
  )
  expect(skippedFaults).toEqual(
    FAULTS.flatMap(([{ kind }, report], i) =>
      report === undefined ? [] : `faults[${i}] (${kind}) ${report}`,
    ),
  )
})
