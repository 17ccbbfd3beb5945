/** Formats a plan as text: the non-default settings, then one line per fault. */
import type { Fault, Plan, PlanSettings } from './plan.js'
import { PLAN_DEFAULTS } from './scenarios.js'

const NUMBERS_SHOWN = 12

/** The settings that differ from the defaults. */
export function ownSettings({ settings }: Plan): Partial<PlanSettings> {
  const all = Object.entries(settings) as [keyof PlanSettings, unknown][]
  return Object.fromEntries(all.filter(([name, value]) => value !== PLAN_DEFAULTS[name]))
}

export function planLines(plan: Plan): string[] {
  const { seed, nodes, faults, faultsMs } = plan
  const own = Object.entries(ownSettings(plan)).map(([name, value]) => `${name} ${value}`)
  return [
    `${nodes} node${nodes === 1 ? '' : 's'}, seed ${seed}, ${own.length === 0 ? 'default settings' : own.join(', ')}`,
    ...faults.map(faultLine),
    `${secondsText(faultsMs)}  all faults end`,
  ]
}

function faultLine({ kind, atMs, on, forMs, nodes, others }: Fault): string {
  const trigger = on === undefined ? '' : `at the next ${on}: `
  const against = others.length === 0 ? '' : ` | ${nodesText(others)}`
  const lasts = forMs === 0 ? '' : ` for ${secondsText(forMs).trimStart()}`
  return `${secondsText(atMs)}  ${trigger}${kind} ${nodesText(nodes)}${against}${lasts}`
}

function nodesText(numbers: readonly number[]): string {
  const shown = numbers.slice(0, NUMBERS_SHOWN).map((n) => `n${n}`)
  const rest = numbers.length - shown.length
  return shown.join(' ') + (rest > 0 ? ` and ${rest} more` : '')
}

/** Padded to a fixed width. */
export function secondsText(ms: number): string {
  return `${(ms / 1000).toFixed(3).padStart(8)} s`
}
