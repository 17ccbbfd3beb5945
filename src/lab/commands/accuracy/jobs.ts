/** Splits the benchmark into jobs that can run in parallel. */
import type { CustomScenario } from '../../accuracy/custom/scenario.js'
import type { ReplayTraceOptions } from '../../accuracy/replay/engine.js'
import type { EngineName, EngineOptions } from '../../accuracy/result.js'
import { SCENARIOS, type ScenarioId, SHIPPED } from '../../accuracy/scenarios.js'

/** One scenario on one engine: A replays heartbeats, B simulates clusters, and C runs live processes. */
export interface ScenarioJob {
  readonly name: string
  readonly engine: EngineName
  readonly options: EngineOptions
}

/** The replay of a user's trace. */
export interface TraceJob extends ReplayTraceOptions {
  readonly name: string
  readonly trace: string
}

export type Job = ScenarioJob | TraceJob

export interface JobSelection extends Omit<EngineOptions, 'scenarios'> {
  readonly scenarios: readonly (ScenarioId | CustomScenario)[]
  readonly engines: readonly EngineName[]
}

/** Returns the selected jobs in execution order. */
export function jobsOf({ scenarios, engines, ...options }: JobSelection): ScenarioJob[] {
  const jobs: ScenarioJob[] = SCENARIOS.filter(({ id }) => scenarios.includes(id)).flatMap(
    ({ id, engines: supported }) =>
      // A plain `--quick` runs only this scenario, so each condition is a job that can run in parallel.
      (id === SHIPPED.id ? SHIPPED.conditions : [undefined]).flatMap((condition) =>
        supported.map((engine) => ({
          name: id,
          engine,
          options: { ...options, scenarios: [id], condition },
        })),
      ),
  )
  for (const own of scenarios.filter((scenario) => typeof scenario !== 'string')) {
    if (own.links.length > 0) jobs.push({ name: own.name, engine: 'A', options: { ...options, own } })
    if (own.clusters.length > 0) jobs.push({ name: own.name, engine: 'B', options: { ...options, own } })
  }
  return jobs
    .filter(({ engine }) => engines.includes(engine))
    .sort((a, b) => Number(needsIdleMachine(a)) - Number(needsIdleMachine(b)))
}

/** True for live runs, whose timings would be distorted by other jobs. */
export function needsIdleMachine(job: Job): boolean {
  return 'engine' in job && job.engine === 'C'
}

/** True for one condition of the systems as shipped, the only scenario with several jobs on one engine. */
export function isPart(job: Job): boolean {
  return 'engine' in job && job.options.condition !== undefined
}
