// The simulated side of the comparison, which also supplies the faults of the real side.
import { runExperiment } from '../../../../dist/lab/accuracy/protocols/experiment.js'
import { shipped } from '../../../../dist/lab/accuracy/protocols/experiments/shipped.js'
import { SHIPPED_SYSTEMS } from '../../../../dist/lab/accuracy/protocols/protocols.js'
import { ALL } from '../../../../dist/lab/accuracy/protocols/testbed.js'

const SEED = 1
const FAULTS = ['crash', 'freeze', 'blockLoop', 'cut', 'lose']
// The real side cannot pause a kernel.
const { 'machine pauses': _, ...TABLE } = Object.fromEntries(
  shipped(true).map((one) => [one.parameters.condition, one]),
)

/** The conditions of `skein accuracy --quick`, and one that shows the limits of the simulated TCP. */
export const EXPERIMENTS = {
  ...TABLE,
  'heavy loss': {
    ...TABLE['power loss'],
    happen(testbed, random) {
      testbed.lose(ALL, ALL, 0.3)
      TABLE['power loss'].happen(testbed, random)
    },
  },
}

export function simulate(experiment, model, runs, tuning) {
  const protocol = SHIPPED_SYSTEMS.find(({ name }) => name === model)
  return runExperiment(
    experiment,
    { protocol, intervalMs: protocol.intervalMs, runs, tuning },
    SEED,
    () => {},
  )[0]
}

/** Lists the faults of each run as `{atMs, name, args}`. The last one is the failure. All models get the same. */
export function faultsByRun(experiment, runs) {
  const byRun = []
  const happen = (testbed, random) => {
    const [faults, startMs] = [[], testbed.clock.nowMs()]
    const recorder = Object.create(testbed)
    for (const name of FAULTS)
      recorder[name] = (...args) => faults.push({ atMs: testbed.clock.nowMs() - startMs, name, args })
    experiment.happen(recorder, random)
    byRun.push(faults)
  }
  simulate({ ...experiment, happen }, 'memberlist', runs)
  return byRun
}
