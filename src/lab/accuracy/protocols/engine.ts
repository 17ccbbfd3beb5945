/**
 * Engine B: runs membership protocols in virtual time. A result depends only on scenario, protocol and seed.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ownPlays } from '../custom/clusters.js'
import type { Engine } from '../result.js'
import { type Play, playOut, type Setting } from './experiment.js'
import { playsOf } from './experiments.js'
import { PROTOCOLS, SKEIN, skeinWithout } from './protocols.js'

export const protocolEngine: Engine = async (options, reporter) => {
  const { quick, seed, scenarios, detectors, own, repeat = 1 } = options
  const plays =
    own === undefined
      ? playsOf(quick).filter(({ scenario }) => scenarios?.includes(scenario) ?? true)
      : ownPlays(own, quick)
  const turns = plays
    .flatMap((play) => settingsOf(play, quick).map((setting) => ({ play, setting })))
    .filter(({ setting }) => detectors?.includes(setting.protocol.name) ?? true)
  for (const [i, { play, setting }] of turns.entries()) {
    const tell = (share: number): void =>
      reporter.progress((i + share) / turns.length, `${play.scenario}: ${setting.protocol.name}`)
    const runs = repeat * (setting.runs ?? play.runs)
    for (const result of playOut(play, { ...setting, runs }, seed, tell)) reporter.result(result)
    // Yield to the event loop so that progress can be shown.
    await nextTurn()
  }
  reporter.progress(1, 'protocols in simulated time')
}

/** Detects a silent crash within a second. */
const FAST_INTERVAL_MS = 200

/** Every protocol runs at the common message budget, for a fair comparison. A quick run does nothing else. */
function settingsOf({ aim = 'patient', parts = [], fastRuns = 0 }: Play, quick: boolean): Setting[] {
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
