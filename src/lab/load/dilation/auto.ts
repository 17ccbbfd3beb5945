/** Implements `--dilate auto`: estimates the bounds of the factor, and starts again if they prove too low. */
import { coresOf } from '../capacity.js'
import { largestSize } from '../layout.js'
import { type LoadPlan, type LoadRun, runLoad } from '../load.js'
import type { LoadResult } from '../result.js'
import type { Dilation } from './cluster-time.js'
import { estimatedDilation, fittingFactor } from './factor.js'
import { mayBeSaturated } from './saturation.js'

const RESTARTS_MAX = 2
/** A restart must reduce the lag to this share. Code that blocks until a given time never improves. */
const IMPROVED_SHARE = 0.8
/** A full event loop does not show how much more its nodes need, so assume this multiple. */
const FULL_LOOP_EXCESS = 2

class Overloaded extends Error {
  constructor(readonly result: LoadResult) {
    super(`${result.line.scenario} was overloaded`)
  }
}

/** Runs the plan like `runLoad`. After a call of `restarting`, the results reported for it so far are void. */
export async function runAtFittingFactor(
  plan: LoadPlan,
  run: LoadRun,
  restarting: (overloaded: LoadResult, next: Dilation) => void,
): Promise<void> {
  let dilation = estimatedDilation(largestSize(plan), coresOf(run.machines.distinct()))
  const overloads: LoadResult[] = []
  const result = (result: LoadResult): void => {
    if (isWorthRestarting(result, overloads)) throw new Overloaded(result)
    run.listener.result(result)
  }
  for (;;) {
    try {
      return await runLoad(plan, { ...run, dilation, listener: { ...run.listener, result } })
    } catch (error) {
      if (!(error instanceof Overloaded)) throw error
      overloads.push(error.result)
      dilation = raised(dilation, error.result)
      restarting(error.result, dilation)
    }
  }
}

function raised({ min, max }: Dilation, { advice, sustained }: LoadResult): Dilation {
  const highest = advice?.dilation ?? max
  if (!mayBeSaturated(sustained)) return { min: Math.min(2 * min, highest), max: highest }
  // Short handlers fill an event loop without lag, so the pacer would stay at the lower bound.
  const lowest = fittingFactor(min, FULL_LOOP_EXCESS)
  return { min: lowest, max: Math.max(lowest, highest) }
}

export function isWorthRestarting(
  { line, advice, sustained }: LoadResult,
  earlier: readonly LoadResult[],
): boolean {
  if (earlier.length >= RESTARTS_MAX) return false
  if (mayBeSaturated(sustained)) return true
  if (advice === undefined || advice.dilation === line.dilation) return false
  const last = earlier.at(-1)?.line
  return last?.scenario !== line.scenario || line.loopLagP99Ms < IMPROVED_SHARE * last.loopLagP99Ms
}
