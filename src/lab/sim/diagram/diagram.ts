/** Reruns a plan and draws its space-time diagram. */
import type { Plan } from '../plan/plan.js'
import { violationOf } from '../rules/rule.js'
import { Run } from '../run-plan.js'
import { drawDiagram } from './draw.js'
import { Recorder, type Recording, type Span } from './recording.js'

/** How much of the run before a violation is shown. */
const BEFORE_MS = 60_000
const AFTER_MS = 1000

/** Returns an SVG of `window`. Default: the minute before the violation, or else the whole run. */
export async function diagramOf(plan: Plan, window?: Span): Promise<string> {
  const recording = await record(plan)
  return drawDiagram(recording, window ?? windowOf(recording))
}

export async function record(plan: Plan): Promise<Recording> {
  const run = new Run(plan)
  const recorder = new Recorder(run)
  run.watch(recorder)
  const violation = await run.go().then(() => undefined, violationOf)
  const { strategy, stableAfterMs, aggregation } = plan.settings
  return recorder.finish(
    `seed ${plan.seed}, ${plan.nodes} nodes, ${strategy} after ${stableAfterMs / 1000} s, ${aggregation}`,
    violation,
  )
}

function windowOf({ endMs, violation }: Recording): Span {
  if (violation === undefined) return { fromMs: 0, toMs: endMs }
  return { fromMs: Math.max(0, endMs - BEFORE_MS), toMs: endMs + AFTER_MS }
}
