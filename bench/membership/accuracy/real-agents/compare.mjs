// Summarises the real runs of one system and condition, and simulates the same runs.
import { evaluate } from './real.mjs'
import { EXPERIMENTS, simulate } from './simulated.mjs'

const sum = (values) => values.reduce((total, value) => total + value, 0)
const mean = (values) => sum(values) / values.length

export function compare({ name, model, tuning }, condition, realRuns) {
  const runs = realRuns.map((run) => ({ ...run, ...evaluate(run.log) }))
  const all = (field) => runs.map((run) => run[field])
  const simulated = simulate(EXPERIMENTS[condition], model, runs.length, tuning)
  return {
    system: name,
    condition,
    runs: runs.length,
    freezeErrorMs: Math.max(...all('freezeErrorMs')),
    real: {
      detectionMs: mean(all('detectionMs')),
      falsePositives: sum(all('falsePositives')),
      viewChanges: mean(all('viewChanges')),
      packetsPerNodeSecond: mean(all('packetsPerNodeSecond')),
    },
    simulated: {
      detectionMs: simulated.tdMeanMs,
      falsePositives: simulated.mistakes,
      viewChanges: simulated.viewChanges,
      packetsPerNodeSecond: simulated.packetsPerNodeSecond,
    },
  }
}
