// Runs plans, one JSON document a line on stdin, with the build whose directory is the argument; prints what came of each, a line each.
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'

const { runPlan } = await import(pathToFileURL(`${process.argv[2]}/lab/sim/run-plan.js`).href)

for await (const line of createInterface({ input: process.stdin })) {
  const { plan, mutant } = JSON.parse(line)
  globalThis.mutant = mutant
  console.log(JSON.stringify({ seed: plan.seed, ...(await describe(plan)) }))
}

/** A build with a bug may also break what it stands on: that is caught as well, by whoever asserts it. */
async function describe(plan) {
  try {
    const { violation } = await runPlan(plan)
    return violation && { rule: violation.rule, detail: violation.detail }
  } catch (error) {
    return { rule: error.name, detail: error.message }
  }
}
