/**
 * Minimises a failing plan, deterministically. A candidate is kept if it still breaks the same rule, possibly
 * in another way.
 */
import type { Fault, Plan, PlanSettings } from './plan/plan.js'
import { isConsistent } from './plan/read-plan.js'
import { PLAN_DEFAULTS } from './plan/scenarios.js'
import { type RunResult, runPlan } from './run-plan.js'

export const SHRINK_LIMITS = {
  runsMax: 300,
  /** Machine steps over all runs. The run that exceeds the limit is completed. */
  stepsMax: 300_000,
} as const

/** A duration is halved only while it exceeds this. */
const SHORT_MS = 100

export type RunOutcome = Pick<RunResult, 'violation' | 'steps' | 'virtualMs'>

export interface Shrunk {
  readonly plan: Plan
  /** The outcome of the minimised plan. */
  readonly outcome: RunOutcome
  readonly runs: number
}

/** `failed` is the outcome of `plan`, and must have a violation. */
export async function shrink(
  plan: Plan,
  failed: RunOutcome,
  run: (plan: Plan) => RunOutcome | Promise<RunOutcome> = runPlan,
  limits: { readonly runsMax: number; readonly stepsMax: number } = SHRINK_LIMITS,
): Promise<Shrunk> {
  const search = new PlanSearch(plan, failed, run, limits)
  let before: Plan
  do {
    before = search.plan
    await endEarly(search)
    await dropFaults(search)
    await dropNodes(search)
    await resetSettings(search)
    await shortenTimes(search)
  } while (search.plan !== before)
  return search
}

class PlanSearch implements Shrunk {
  runs = 0
  private steps = 0

  constructor(
    public plan: Plan,
    public outcome: RunOutcome,
    private readonly run: (plan: Plan) => RunOutcome | Promise<RunOutcome>,
    private readonly limits: { readonly runsMax: number; readonly stepsMax: number },
  ) {}

  /** Adopts the candidate and returns true if it breaks the same rule. */
  async accepts(candidate: Plan): Promise<boolean> {
    if (this.runs >= this.limits.runsMax || this.steps >= this.limits.stepsMax) return false
    if (!isConsistent(candidate.settings)) return false
    const outcome = await this.run(candidate)
    this.runs += 1
    this.steps += outcome.steps
    if (outcome.violation === undefined || outcome.violation.rule !== this.outcome.violation?.rule)
      return false
    this.plan = candidate
    this.outcome = outcome
    return true
  }
}

/** Drops everything after the violation. */
async function endEarly(search: PlanSearch): Promise<void> {
  const { plan, outcome } = search
  const faults = plan.faults.filter(({ atMs }) => atMs <= outcome.virtualMs)
  const lastMs = Math.max(0, ...faults.map(({ atMs, forMs }) => atMs + forMs))
  const faultsMs = Math.min(plan.faultsMs, Math.ceil(outcome.virtualMs), lastMs + 1)
  if (faults.length < plan.faults.length || faultsMs < plan.faultsMs)
    await search.accepts({ ...plan, faults, faultsMs })
}

async function dropFaults(search: PlanSearch): Promise<void> {
  await dropRanges(search.plan.faults.length, (from, count) =>
    search.accepts({ ...search.plan, faults: search.plan.faults.toSpliced(from, count) }),
  )
}

async function dropNodes(search: PlanSearch): Promise<void> {
  await dropRanges(search.plan.nodes, (from, count) => {
    const smaller = withoutNodes(search.plan, from + 1, count)
    return smaller.nodes > 0 && search.accepts(smaller)
  })
}

/** Tries to drop ever smaller ranges of `length` items, starting from the end. */
async function dropRanges(
  length: number,
  drop: (from: number, count: number) => boolean | Promise<boolean>,
): Promise<void> {
  let left = length
  for (let size = left; size >= 1; size = Math.floor(size / 2)) {
    for (let end = left; end > 0; end -= size) {
      const from = Math.max(0, end - size)
      if (await drop(from, end - from)) left -= end - from
    }
  }
}

/** Removes nodes and renumbers the rest. Drops the faults that lose one of their sides. */
function withoutNodes(plan: Plan, first: number, count: number): Plan {
  const renumber = (numbers: readonly number[]): number[] =>
    numbers.filter((n) => n < first || n >= first + count).map((n) => (n < first ? n : n - count))
  const nodes = plan.nodes - count
  const faults = plan.faults.flatMap((fault): Fault[] => {
    const left = { ...fault, nodes: renumber(fault.nodes), others: renumber(fault.others) }
    const hasItsSides = left.nodes.length > 0 && (left.others.length > 0 || fault.others.length === 0)
    return hasItsSides ? [left] : []
  })
  const minMembers = Math.min(plan.settings.minMembers, nodes)
  return { ...plan, nodes, faults, settings: { ...plan.settings, minMembers } }
}

async function resetSettings(search: PlanSearch): Promise<void> {
  const names = Object.keys(PLAN_DEFAULTS) as (keyof PlanSettings)[]
  const differing = names.filter((name) => search.plan.settings[name] !== PLAN_DEFAULTS[name])
  if (differing.length === 0 || (await search.accepts({ ...search.plan, settings: PLAN_DEFAULTS }))) return
  for (const name of differing)
    await search.accepts({
      ...search.plan,
      settings: { ...search.plan.settings, [name]: PLAN_DEFAULTS[name] },
    })
}

async function shortenTimes(search: PlanSearch): Promise<void> {
  for (let i = 0; i < search.plan.faults.length; i++) {
    const { on: _, ...unconditional } = faultAt(search, i)
    if (faultAt(search, i).on !== undefined) await search.accepts(withFault(search.plan, i, unconditional))
    await halve(faultAt(search, i).forMs, (forMs) =>
      search.accepts(withFault(search.plan, i, { ...faultAt(search, i), forMs })),
    )
    const sinceMs = i === 0 ? 0 : faultAt(search, i - 1).atMs
    await halve(faultAt(search, i).atMs - sinceMs, (gapMs) =>
      search.accepts(withEarlier(search.plan, i, faultAt(search, i).atMs - sinceMs - gapMs)),
    )
  }
}

async function halve(ms: number, accepts: (ms: number) => boolean | Promise<boolean>): Promise<void> {
  for (let next = ms; next > SHORT_MS; ) {
    next = Math.floor(next / 2)
    if (!(await accepts(next))) return
  }
}

function faultAt({ plan }: PlanSearch, i: number): Fault {
  return plan.faults[i] as Fault
}

function withFault(plan: Plan, i: number, fault: Fault): Plan {
  return { ...plan, faults: plan.faults.with(i, fault) }
}

/** Moves this fault and all later ones to an earlier time. */
function withEarlier(plan: Plan, first: number, byMs: number): Plan {
  const faults = plan.faults.map((fault, i) => (i < first ? fault : { ...fault, atMs: fault.atMs - byMs }))
  return { ...plan, faults, faultsMs: plan.faultsMs - byMs }
}
