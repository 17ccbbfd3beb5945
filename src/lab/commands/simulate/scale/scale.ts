/** `skein simulate --scenario scale`: runs one very large cluster in a worker with a heap sized for it. */

import { freemem } from 'node:os'
import { isSkeinError, SkeinError } from '../../../../base/errors.js'
import { EXIT } from '../../../../cli/exit.js'
import { printCodedFailure, printFailure } from '../../../../cli/failure.js'
import { linePrinter } from '../../../../cli/line-printer.js'
import { type Paint, painter, wantsColours } from '../../../../cli/style.js'
import { durationText } from '../../../../cluster/text/duration.js'
import { StatusLine } from '../../status-line.js'
import { workLines } from '../../work-lines.js'
import { WorkerPool } from '../../worker-pool.js'
import type { ScaleMessage, ScalePlan, ScaleProgress, ScaleResult } from './worker.js'

/** Resolves with the exit code. A signal stops the run. */
export async function simulateScale(plan: ScalePlan, { json }: { readonly json: boolean }): Promise<number> {
  try {
    checkMemory(plan.nodes)
  } catch (error) {
    if (!isSkeinError(error)) throw error
    printCodedFailure(error)
    return EXIT.notBegun
  }
  const memoryMiB = memoryMiBFor(plan.nodes)
  if (!json) console.error(`${plan.nodes} nodes need about ${memoryMiB} MiB`)
  const printLine = linePrinter()
  const paint = painter(wantsColours(process.stdout))
  const startedMs = performance.now()
  let progress: ScaleProgress | undefined
  const status = new StatusLine(() => progressText(plan, progress, performance.now() - startedMs))
  let exit: number = EXIT.done
  const options = {
    program: new URL('./worker.js', import.meta.url),
    resourceLimits: { maxOldGenerationSizeMb: memoryMiB, maxYoungGenerationSizeMb: YOUNG_MIB },
  }
  const signal = await new WorkerPool<ScalePlan, ScaleMessage>(options, {
    message: (_, message) => {
      if ('progress' in message) {
        progress = message.progress
        return
      }
      const { result } = message
      if (!result.ok) exit = EXIT.failed
      status.clear()
      for (const line of json ? [JSON.stringify(result)] : resultLines(result, paint)) printLine(line)
    },
    failed: (_, error) => {
      exit = EXIT.failed
      status.clear()
      printFailure({ code: 'ERR_UNKNOWN', message: `the simulation crashed: ${error.message}` })
    },
  }).run({ jobs: [plan].values(), workers: 1 })
  status.close()
  return signal === undefined ? exit : EXIT[signal]
}

/** Gossip creates large, short-lived objects. A smaller young generation would promote them. */
const YOUNG_MIB = 192

function progressText({ nodes }: ScalePlan, progress: ScaleProgress | undefined, tookMs: number): string {
  if (progress === undefined) return `${durationText(tookMs)}: ${nodes} nodes start`
  const { scenario, passedMs, agreeing, rssMiB } = progress
  return `${durationText(tookMs)} ${scenario}: ${durationText(passedMs)} of virtual time, ${agreeing} of ${nodes} agree, ${rssMiB} MiB`
}

function resultLines(result: ScaleResult, paint: Paint): string[] {
  const { scenario, nodes, ok, lastMs, falseUnreachable, cpuSeconds, rssMiB } = result
  const verdict = ok ? paint('green', 'one view') : paint('red', 'no common view')
  return [
    `${paint('bold', scenario)}: ${verdict} of ${nodes} nodes after ${durationText(lastMs)} of virtual time; ${falseUnreachable} false unreachables`,
    ...workLines(result.perNode, '  '),
    `  simulator: ${cpuSeconds} s CPU, ${rssMiB} MiB`,
  ]
}

// Estimates the memory of a large simulated cluster. It is quadratic, because every node lists every other.

const MIB = 2 ** 20

/** Peak use, measured with 1,000 to 10,000 nodes while crashes are being gossiped. */
const NEEDS = { processMiB: 120, nodeKiB: 80, pairBytes: 150 } as const

/** The estimate for the whole process. */
export function memoryMiBFor(nodes: number): number {
  return Math.ceil(NEEDS.processMiB + (nodes * NEEDS.nodeKiB) / 1024 + (nodes ** 2 * NEEDS.pairBytes) / MIB)
}

/** Throws `ERR_SKEIN_CAPACITY` if too little memory is free. */
export function checkMemory(nodes: number, freeMiB = Math.floor(freemem() / MIB)): void {
  const neededMiB = memoryMiBFor(nodes)
  if (neededMiB <= freeMiB) return
  let fitting = nodes
  while (fitting > 0 && memoryMiBFor(fitting) > freeMiB) fitting = Math.floor(fitting * 0.99)
  throw new SkeinError(
    'ERR_SKEIN_CAPACITY',
    `${nodes} simulated nodes need about ${neededMiB} MiB, and there are ${freeMiB} MiB of free memory. Nothing was started; there is room for ${fitting}`,
  )
}
