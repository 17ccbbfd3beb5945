/** A process that runs plans with the simulator of one build. */
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { Plan } from '../../../src/lab/sim/plan/plan.js'

const PROGRAM = fileURLToPath(new URL('run-plans.mjs', import.meta.url))

export interface Caught {
  readonly seed: number
  readonly rule: string
  readonly detail: string
}

export class PlanRunner {
  private readonly child
  private readonly results: AsyncIterator<string>

  constructor(dir: string) {
    this.child = spawn(process.execPath, [PROGRAM, dir], { stdio: ['pipe', 'pipe', 'inherit'] })
    // A process that has ended is told by the lack of a result.
    this.child.stdin.on('error', () => {})
    this.results = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]()
  }

  /** `mutant`: which of the switches of the build is on. */
  async firstCaught(plans: readonly Plan[], mutant?: number): Promise<Caught | undefined> {
    for (const plan of plans) {
      this.child.stdin.write(`${JSON.stringify({ plan, mutant })}\n`)
      const { done, value } = await this.results.next()
      if (done === true) throw new Error(`the build has ended in the plan of seed ${plan.seed}`)
      const { seed, ...violation } = JSON.parse(value) as Caught
      if (seed !== plan.seed) throw new Error(`seed ${plan.seed} was answered with the result of ${seed}`)
      if (violation.rule !== undefined) return { seed, ...violation }
    }
    return undefined
  }

  end(): void {
    this.child.kill()
  }
}
