/** Formats load test results for both the terminal and the HTML report. */
import { MISSING, timeText } from '../../../operate/page/format.js'
import type { Growth } from '../growth.js'
import type { CallFigures, Downed, LoadResult, TrafficFigures, UnitFigures, Verdict } from '../result.js'

export type NameOf = (result: LoadResult) => string

export const CALLS_QUESTION = 'Impact on calls'

const NAMES_MAX = 4
/** Node ids or ranges in one list. */
const NODE_PARTS_MAX = 10
/** From this growth exponent of a cost per node, the total is called quadratic. */
const QUADRATIC_FROM = 0.8

export function wholeText(count: number): string {
  return Number.isFinite(count) ? Math.round(count).toLocaleString('en') : MISSING
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${wholeText(count)} ${count === 1 ? one : many}`
}

export function namesText(all: readonly string[]): string {
  const names = [...new Set(all)].sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
  const rest = names.length - NAMES_MAX
  return rest > 1 ? `${names.slice(0, NAMES_MAX).join(', ')} and ${rest} more` : names.join(', ')
}

/** Writes more than four consecutive node ids as a range. */
export function nodesText(nodeIds: readonly string[]): string {
  const indexOf = (nodeId: string): number => Number(nodeId.slice('node-'.length))
  const runs: string[][] = []
  for (const nodeId of nodeIds.toSorted((a, b) => indexOf(a) - indexOf(b))) {
    const run = runs.at(-1)
    if (run !== undefined && indexOf(run.at(-1)!) + 1 === indexOf(nodeId)) run.push(nodeId)
    else runs.push([nodeId])
  }
  const parts = runs.flatMap((run) => (run.length > NAMES_MAX ? [run] : run.map((nodeId) => [nodeId])))
  const shown = parts.slice(0, NODE_PARTS_MAX)
  const rest = nodeIds.length - shown.flat().length
  const text = shown.map((run) => (run.length === 1 ? run[0] : `${run[0]} to ${run.at(-1)}`)).join(', ')
  return rest > 0 ? `${text} and ${rest} more` : text
}

/** Lists counts in descending order. */
export function countsText(counts: Readonly<Record<string, number>>): string {
  const sorted = Object.entries(counts).sort(([, a], [, b]) => b - a)
  return sorted.map(([name, count]) => `${count.toLocaleString('en')} ${name}`).join(', ')
}

/** Lists the affected calls by outcome. Empty if there are none. */
export function impactText(...phases: readonly CallFigures[]): string {
  const sums = (['late', 'failed', 'lost', 'duplicates', 'disordered'] as const).map(
    (name) => [name, phases.reduce((sum, phase) => sum + phase[name], 0)] as const,
  )
  return sums
    .flatMap(([name, count]) =>
      count === 0 ? [] : `${wholeText(count)} ${name === 'disordered' ? 'out of order' : name}`,
    )
    .join(', ')
}

/** Times count from `originMs` of the scenario. */
export function downedText(downed: readonly Downed[], originMs = 0): string {
  const by = new Set(downed.flatMap((member) => member.by))
  const deciders = [...by].filter((nodeId) => nodeId !== 'itself')
  const ownPart = by.has('itself') ? [downed.length === 1 ? 'itself' : 'themselves'] : []
  const whom = [...(deciders.length > 0 ? [namesText(deciders)] : []), ...ownPart].join(' and by ')
  const running = downed.filter(({ endedAfterMs }) => Number.isFinite(endedAfterMs)).length
  const backMs = downed.map(({ backAfterMs }) => backAfterMs ?? Number.NaN)
  const away = backMs.filter(Number.isNaN).length
  return [
    `${namesText(downed.map(({ nodeId }) => nodeId))} downed${whom === '' ? '' : ` by ${whom}`}`,
    ` after ${timeText(Math.min(...downed.map(({ afterMs }) => afterMs)) - originMs)}`,
    `; ${running} still running at the time`,
    away > 0
      ? `, ${away} did not rejoin`
      : `, all rejoined after ${timeText(Math.max(...backMs) - originMs)}`,
  ].join('')
}

export const RESUMED_OWNER = 'a paused owner resumed after its unit had moved (it held back its messages)'

export function hasResumedOwner(units: UnitFigures | undefined): boolean {
  return units !== undefined && units.ownersMax > 1 && units.doubleStarts === 0
}

export function unitsText(units: UnitFigures): string {
  const { starts, ownersMax, twoOwnersMs, ownerlessMs, fencesFallen, withoutOwner } = units
  return [
    `${counted(units.units, 'unit')}, ${counted(starts, 'start')}`,
    ownersMax > 1
      ? `${ownersMax} simultaneous owners for ${timeText(twoOwnersMs)} in total${hasResumedOwner(units) ? `, because ${RESUMED_OWNER}` : ''}`
      : 'never two owners',
    ownerlessMs > 0 ? `without an owner for up to ${timeText(ownerlessMs)}` : 'always owned',
    ...(fencesFallen > 0 ? [`${counted(fencesFallen, 'fencing token')} did not increase`] : []),
    ...(withoutOwner > 0 ? [`${withoutOwner} unowned at the end`] : []),
  ].join('; ')
}

/** Handles NaN too, because the HTML report revives null as NaN. */
export function valueText({ value }: Verdict): string {
  return value === null || Number.isNaN(value) ? 'no value' : value.toLocaleString('en')
}

export function settingsText(settings: Readonly<Record<string, unknown>>): string {
  return Object.entries(settings)
    .map(([path, value]) => `${path.replace(/^downing\./, '')} ${settingText(value)}`)
    .join(', ')
}

export function settingText(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}

/** The test adds the scenario `form` itself, so a reader does not know its name. */
export function scenarioText(scenario: string): string {
  return scenario === 'form' ? 'cluster formation' : scenario
}

export function outcomeText({ line, isTimedOut }: LoadResult): string {
  if (isTimedOut === true) return 'timed out'
  return line.ok ? 'converged' : 'did not converge'
}

/** Returns the message type with the most bytes, if there were any messages. */
export function largestTypeOf({ byType }: TrafficFigures): string | undefined {
  return Object.entries(byType).sort(([, a], [, b]) => b - a)[0]?.[0]
}

export function trafficTexts(traffic: TrafficFigures): [mean: string, busiest: string] {
  const { bytesPerNodeSecond, byType, busiestNodeId, busiestBytesPerSecond } = traffic
  const type = largestTypeOf(traffic)
  const part = type === undefined ? '' : `, of which ${wholeText(byType[type]!)} for "${type}"`
  return [
    `${wholeText(bytesPerNodeSecond)} bytes/s per node${part}`,
    `${busiestNodeId} sends and receives the most, ${wholeText(busiestBytesPerSecond)} bytes/s`,
  ]
}

export function growthSentences({ nodes, exponents, fastestType }: Growth): string[] {
  const { cpu, bytes, traffic = bytes, memory, busiestTraffic, busiestCpu } = exponents
  const sizes = `${nodes.slice(0, -1).join(', ')} and ${nodes.at(-1)}`
  const sentences = [
    `Growth exponent of the cost per node at ${sizes} nodes: CPU ${cpu}, bytes ${traffic}, memory ${memory}.`,
  ]
  if (busiestTraffic !== undefined) {
    const ofCpu = busiestCpu ?? 'not measured without --dilate'
    sentences.push(`Growth exponent of the busiest node: bytes ${busiestTraffic}, CPU ${ofCpu}.`)
  }
  if (fastestType !== undefined) {
    const { type, exponent, bytesPerNodeSecond } = fastestType
    const total = exponent >= QUADRATIC_FROM ? ' Its total traffic is quadratic or worse.' : ''
    sentences.push(
      `Message type "${type}" grows fastest: exponent ${exponent}, to ${wholeText(bytesPerNodeSecond)} bytes/s per node.${total}`,
    )
  }
  return sentences
}

export function whyText({ why, duplicates, disordered }: CallFigures): string {
  const others = Object.entries({ duplicates, disordered }).filter(([, count]) => count > 0)
  return countsText({ ...why, ...Object.fromEntries(others) })
}
