import { expect, it } from 'vitest'
import { FULL_RUNS } from '../../../src/lab/accuracy/live/runs.js'
import { experimentsOf } from '../../../src/lab/accuracy/protocols/engine.js'
import { REPLAY_SCENARIOS } from '../../../src/lab/accuracy/replay/scenarios.js'
import { SCENARIOS } from '../../../src/lab/accuracy/scenarios.js'

it('the catalogue lists the scenarios that each engine implements', () => {
  const implemented = {
    A: REPLAY_SCENARIOS.map(({ name }) => name),
    B: experimentsOf(false).map(({ scenario }) => scenario),
    C: FULL_RUNS.map(({ row }) => row.scenario),
  }
  const listed = (engine: keyof typeof implemented) =>
    SCENARIOS.filter(({ engines }) => engines.some((name) => name === engine)).map(({ id }) => id)
  for (const engine of ['A', 'B', 'C'] as const)
    expect([engine, ...listed(engine)].sort()).toEqual([engine, ...new Set(implemented[engine])].sort())
})
