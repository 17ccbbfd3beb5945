/** Engine B: runs membership protocols in virtual time. The same options and seed give the same results. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { customExperiments } from '../custom/clusters.js'
import type { Engine } from '../result.js'
import { SHIPPED } from '../scenarios.js'
import { type Experiment, runExperiment, type Setting } from './experiment.js'
import { crashes, deployment, neverReading, quiet, rack, restarts } from './experiments/crashes.js'
import { badLink, flapping, heavyLoss, randomLoss, wideArea } from './experiments/links.js'
import { shipped } from './experiments/shipped.js'
import {
  deadLoops,
  jumpingClocks,
  observerStalls,
  overloadedHost,
  senderStalls,
  starvation,
} from './experiments/stalls.js'
import { AT_EQUAL_TIME, PROTOCOLS, QUIET_SKEIN, SHIPPED_SYSTEMS, SKEIN, skeinWithout } from './protocols.js'

export const protocolEngine: Engine = async (options, reporter) => {
  const { quick, seed, scenarios, detectors, own, condition, repeat = 1 } = options
  const experiments =
    own === undefined
      ? experimentsOf(quick).filter(({ scenario }) => scenarios?.includes(scenario) ?? true)
      : customExperiments(own, quick)
  const jobs = experiments
    .filter(({ parameters }) => condition === undefined || parameters?.['condition'] === condition)
    .flatMap((experiment) => settingsOf(experiment, quick).map((setting) => ({ experiment, setting })))
    .filter(({ setting }) => detectors?.includes(setting.protocol.name) ?? true)
  for (const [i, { experiment, setting }] of jobs.entries()) {
    const onProgress = (share: number): void =>
      reporter.progress((i + share) / jobs.length, `${experiment.scenario}: ${setting.protocol.name}`)
    const runs = repeat * (setting.runs ?? experiment.runs)
    for (const result of runExperiment(experiment, { ...setting, runs }, seed, onProgress))
      reporter.result(result)
    // Yield to the event loop so that progress can be shown.
    await nextTurn()
  }
  reporter.progress(1, 'protocols in simulated time')
}

/** Detects a silent crash within a second. */
const FAST_INTERVAL_MS = 200

/**
 * Every protocol runs at the common message budget, and a full run adds other settings. The scenario
 * `SHIPPED` runs each system with its defaults and at equal detection time, and skein's quiet setting.
 */
function settingsOf(
  { scenario, aim = 'accurate', parts = [], fastRuns = 0 }: Experiment,
  quick: boolean,
): Setting[] {
  if (scenario === SHIPPED.id)
    return [
      ...SHIPPED_SYSTEMS.map((protocol) => ({ protocol, intervalMs: protocol.intervalMs })),
      ...SHIPPED_SYSTEMS.map((protocol) => ({ protocol, ...AT_EQUAL_TIME[protocol.name]! })),
      QUIET_SKEIN,
    ]
  const atBudget = PROTOCOLS.map((protocol) => ({ protocol, intervalMs: protocol.budgetIntervalMs }))
  if (quick) return atBudget
  return [
    ...atBudget,
    ...atBudget.flatMap((setting) => {
      const tuning = setting.protocol.tunings[aim]
      return tuning === undefined ? [] : [{ ...setting, tuning }]
    }),
    ...PROTOCOLS.filter((one) => one !== SKEIN).map((protocol) => ({
      protocol,
      intervalMs: protocol.intervalMs,
    })),
    ...(fastRuns > 0 ? [{ protocol: SKEIN, intervalMs: FAST_INTERVAL_MS, runs: fastRuns }] : []),
    ...parts.map((without) => ({ protocol: skeinWithout(without), intervalMs: SKEIN.intervalMs, without })),
  ]
}

/** Lists the experiments of engine B (simulated protocols), in their quick or full form. */
export function experimentsOf(quick: boolean): readonly Experiment[] {
  return [
    quiet,
    wideArea,
    randomLoss,
    senderStalls,
    observerStalls,
    starvation,
    overloadedHost,
    badLink,
    flapping,
    heavyLoss,
    crashes,
    jumpingClocks,
    rack,
    restarts,
    deployment,
    neverReading,
    deadLoops,
    shipped,
  ].flatMap((experiments) => experiments(quick))
}
