/** Runs the demo's steps in order. */
import type { DemoContext } from './context.js'
import type { StepName } from './report.js'
import { form } from './steps/form.js'
import { kill, rejoin } from './steps/kill.js'
import { duplicate, leave } from './steps/leave.js'
import { pause, quiet } from './steps/pause.js'
import { stall } from './steps/stall.js'
import { stray } from './steps/stray.js'

interface Step {
  readonly name: StepName
  readonly title: string
  run(ctx: DemoContext): Promise<void>
}

/** The order matters: each step starts from the cluster that the previous one left. */
const STEPS: readonly Step[] = [
  { name: 'form', title: 'The nodes form a cluster', run: form },
  {
    name: 'kill',
    title: 'A process is killed: it is unreachable at once, and removed after stableAfterMs',
    run: kill,
  },
  { name: 'rejoin', title: 'It restarts with the same nodeId on another port', run: rejoin },
  { name: 'quiet', title: 'A period without faults', run: quiet },
  { name: 'pause', title: 'A process is paused, and is unreachable for less than stableAfterMs', run: pause },
  { name: 'stall', title: 'The event loop of a process is blocked', run: stall },
  { name: 'leave', title: 'A node leaves gracefully', run: leave },
  { name: 'duplicate', title: 'A second node tries to join with a nodeId that is in use', run: duplicate },
  { name: 'stray', title: 'A stray client sends invalid data', run: stray },
]

/** Stops at the first failure, because the cluster state is unknown after it. */
export async function runScript(ctx: DemoContext): Promise<void> {
  for (const step of STEPS) {
    ctx.summary.failedStep = step.name
    ctx.report.begin(step.name, step.title)
    await step.run(ctx)
  }
  delete ctx.summary.failedStep
  ctx.summary.ok = true
}
