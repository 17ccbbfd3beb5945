/** Implements `--dilate auto`: estimates the bounds of the factor, and starts again if they prove too low. */
import { coresOf } from '../capacity.js'
import { largestSize } from '../layout.js'
import { type LoadPlan, type LoadRun, runLoad } from '../load.js'
import type { LoadResult } from '../result.js'
import { estimatedDilation } from './factor.js'

const RESTARTS_MAX = 2
/** A restart must reduce the lag to this share. Code that blocks until a given time never improves. */
const IMPROVED_SHARE = 0.8

class Overloaded extends Error {
  constructor(readonly result: LoadResult) {
    super(`${result.line.scenario} was overloaded`)
  }
}

/** Runs the plan like `runLoad`. After a call of `restarting`, the results reported for it so far are void. */
export async function runAtFittingFactor(
  plan: LoadPlan,
  run: LoadRun,
  restarting: (overloaded: LoadResult) => void,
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
      const max = error.result.advice!.dilation
      dilation = { min: Math.min(2 * dilation.min, max), max }
      restarting(error.result)
    }
  }
}

export function isWorthRestarting({ line, advice }: LoadResult, earlier: readonly LoadResult[]): boolean {
  if (advice === undefined || advice.dilation === line.dilation || earlier.length >= RESTARTS_MAX)
    return false
  const last = earlier.at(-1)?.line
  return last?.scenario !== line.scenario || line.loopLagP99Ms < IMPROVED_SHARE * last.loopLagP99Ms
}
