/** Engine B: whole protocols in simulated time. A figure is a function of scenario, protocol and seed, whatever else is played. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ownPlays } from '../own/clusters.js'
import type { Engine } from '../result.js'
import { type Play, playOut, type Setting } from './play.js'
import { playsOf } from './plays.js'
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
    // Whoever shows the progress may want a turn.
    await nextTurn()
  }
  reporter.progress(1, 'protocols in simulated time')
}

/** As many beats as it takes to notice a silent crash within a second. */
const FAST_INTERVAL_MS = 200

/** Everybody plays at the budget, so that there is always a comparison of like with like; a quick run has no more than that. */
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
