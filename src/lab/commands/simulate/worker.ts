/** A worker thread of `skein simulate`: runs a plan, posts the result, and shrinks the plan if it failed. */
import type { Plan } from '../../sim/plan/plan.js'
import { type RunResult, runPlan } from '../../sim/run-plan.js'
import { type RunOutcome, shrink } from '../../sim/shrink.js'
import { serveJobs } from '../worker-pool.js'

export interface Job {
  readonly plan: Plan
  /** Rules that have an example already: their violations are not shrunk. */
  readonly known: readonly string[]
  readonly mayShrink: boolean
}

/** A violation as plain data, which can be posted between threads. */
export interface Finding {
  readonly rule: string
  readonly kind: 'safety' | 'liveness'
  readonly atMs: number
  readonly detail: string
}

/** A `RunResult` as plain data, without its empty maps. */
export interface Answer extends Omit<RunResult, 'plan' | 'violation' | 'excuses' | 'twoOwners'> {
  readonly excuses?: Readonly<Record<string, number>>
  readonly twoOwners?: Readonly<Record<string, number>>
  readonly finding?: Finding
}

/** A shrunk plan. Only violations of rules that are not in `Job.known` are shrunk. */
export interface Smaller {
  readonly plan: Plan
  readonly finding: Finding
  readonly runs: number
}

export type WorkerMessage =
  | { readonly type: 'answer'; readonly answer: Answer; readonly isShrinking: boolean }
  | { readonly type: 'smaller'; readonly smaller: Smaller | undefined }

/** Details list each node's view, which grows with the square of the cluster size. */
const DETAIL_CHARACTERS_MAX = 4000

serveJobs<Job, WorkerMessage>(async ({ plan, known, mayShrink }, post) => {
  const result = await runPlan(plan)
  const finding = findingOf(result)
  const isShrinking = finding !== undefined && mayShrink && !known.includes(finding.rule)
  post({ type: 'answer', answer: answerOf(result, finding), isShrinking })
  if (!isShrinking) return
  const { plan: smaller, outcome, runs } = await shrink(plan, result)
  const shrunk = { plan: smaller, finding: findingOf(outcome) ?? finding, runs }
  post({ type: 'smaller', smaller: smaller === plan ? undefined : shrunk })
})

function answerOf(result: RunResult, finding: Finding | undefined): Answer {
  const { plan, violation, excuses, twoOwnersMs, twoOwners, ...figures } = result
  return {
    ...figures,
    virtualMs: Math.round(figures.virtualMs),
    ...(excuses.size === 0 ? {} : { excuses: Object.fromEntries(excuses) }),
    twoOwnersMs,
    ...(twoOwners.size === 0 ? {} : { twoOwners: Object.fromEntries(twoOwners) }),
    ...(finding === undefined ? {} : { finding }),
  }
}

function findingOf({ violation, virtualMs }: RunOutcome): Finding | undefined {
  if (violation === undefined) return undefined
  const { rule, kind, detail } = violation
  const truncated =
    detail.length > DETAIL_CHARACTERS_MAX ? `${detail.slice(0, DETAIL_CHARACTERS_MAX)}…` : detail
  return { rule, kind, atMs: Math.round(virtualMs), detail: truncated }
}
