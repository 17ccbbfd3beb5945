import { expect, it } from 'vitest'
import { Simulation } from '../../src/lab/sim/simulation.js'

/** Exercises joins, crashes, downing, a healed partition and metadata. */
function eventsOf(seed: number, encoded: boolean) {
  const sim = new Simulation({ seed, encoded, settings: { observersMax: 4 } })
  const nodes = sim.form(9)
  const [first, second, ...others] = nodes
  sim.command(first!, { type: 'setMetadata', metadata: [['zone', 'a']] })
  sim.command(second!, { type: 'broadcast', name: 'news', bytes: Uint8Array.of(1, 2) })
  sim.crash(others[0]!)
  sim.runFor(8000)
  sim.partition([first!, second!], others)
  sim.runFor(2900)
  sim.heal('any', 'any')
  sim.start()
  sim.runFor(5000)
  sim.partition([first!, second!], others)
  sim.runFor(15_000)
  return sim.nodes.map(({ nodeId, ended, events }) => ({ nodeId, ended, events }))
}

it.each([1, 2, 3])(
  'a run without encoding is identical, so no node mutates shared entries (seed %i)',
  (seed) => {
    expect(eventsOf(seed, false)).toEqual(eventsOf(seed, true))
  },
)
