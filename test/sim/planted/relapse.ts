/** A hole that a search has found, opened again by one edit, under the plan of `../plans` that had brought it out. */
import { readFileSync } from 'node:fs'
import { readPlan } from '../../../src/lab/sim/plan/read-plan.js'
import type { Bug } from './bugs.js'

/** The first try has the seed of the plan itself. */
export function underPlan(name: string): Bug['aim'] {
  const plan = readPlan(readFileSync(new URL(`../plans/${name}.json`, import.meta.url), 'utf8'))
  return ({ seed }) => ({ ...plan, seed: plan.seed + seed - 1 })
}

export function relapse(
  name: string,
  rule: string,
  from: number,
  file: string,
  find: string,
  replace: string,
): Bug {
  return { title: name.replaceAll('-', ' '), rule, from, file, find, replace, aim: underPlan(name) }
}
