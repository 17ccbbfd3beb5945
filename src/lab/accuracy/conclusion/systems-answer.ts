/**
 * Answers which of the shipped systems to choose. It ranks them at equal detection time, because their
 * defaults differ mainly in their timeouts.
 */

import { groupBy } from '../../report/group.js'
import { QUIET_SKEIN } from '../protocols/protocols.js'
import type { AccuracyResult } from '../result.js'
import { SHIPPED, type ShippedCondition } from '../scenarios.js'
import { detectionMs } from '../summary/curve.js'
import { errsLessByRun, isFasterByRun } from '../summary/paired.js'
import {
  ALL_OF,
  ANY_OF,
  type Answer,
  certaintyText,
  type Framing,
  type Line,
  type Table,
  type TradeOff,
} from './answer.js'

// Arranges the results of the shipped systems by condition, with their defaults and at equal detection time.

const NAMES: Readonly<Record<string, string>> = { akka: 'Akka', rapid: 'Rapid', fixed: 'timeout' }

/** The heading of each row, its name in a sentence, and the failure to detect. */
const CONDITIONS: Readonly<
  Record<ShippedCondition, readonly [heading: string, phrase: string, failure: string]>
> = {
  'killed process': ['Quiet; process killed', 'killed processes', 'a killed process'],
  'power loss': ['Quiet; power loss', 'power loss', 'a power loss'],
  'packet loss': ['10% loss; power loss', 'packet loss', 'a power loss under packet loss'],
  'broken link': ['Broken link; power loss', 'a broken link', 'a power loss beside a broken link'],
  'process pauses': ['Freezes*; power loss', 'freezes', 'a power loss after freezes'],
  'machine pauses': ['VM pauses*; power loss', 'VM pauses', 'a power loss after VM pauses'],
  'blocked application': [
    'App blocks*; app hangs',
    'apps that are only briefly blocked',
    'a permanently hung app',
  ],
}

/** Each entry is printed only if the table contains its first part. */
const LEGEND = [
  ['*', '* Three nodes per run, for 1 to 8 s; each counted once.'],
  ['Freezes', 'A freeze stops a process, not its kernel.'],
  ['Packets', 'Packets include TCP acknowledgements.'],
  ['missed', 'missed: not within 40 s.'],
  [
    'skein-3',
    'skein-3: skein with observersMax: 3 and heartbeat.freezeToleranceMs: 10000. It reports a frozen node as stalled, so routers avoid it.',
  ],
  [
    'skein-quiet',
    'skein-quiet: skein-3 with intervalMs: 3000, acceptablePauseMs: 4000, minStdDeviationMs: 20.',
  ],
] as const

interface Row {
  readonly heading: string
  readonly phrase: string
  readonly failure: string
  /** skein with its defaults comes first. */
  readonly systems: readonly [AccuracyResult, ...AccuracyResult[]]
}

type Setting = Pick<AccuracyResult, 'detector' | 'threshold' | 'isDefault'>

/** Empty unless skein and another system ran. Omits the conditions that an interrupted run did not finish. */
function rowsOf(results: readonly AccuracyResult[]): Row[] {
  const own = results.filter(({ scenario }) => scenario === SHIPPED.id)
  const count = new Set(own.map(({ detector }) => detector)).size
  if (count < 2) return []
  return [...groupBy(own, ({ parameters }) => CONDITIONS[parameters!['condition'] as ShippedCondition])]
    .map(([[heading, phrase, failure], systems]): Row => ({ heading, phrase, failure, systems }))
    .filter(
      ({ systems }) =>
        systems.filter((one) => !isQuietSkein(one)).length === 2 * count && systems[0].detector === 'skein',
    )
}

/** The systems at equal detection time: skein with its defaults, and the others tuned. */
function rivalsOf({ systems: [skein, ...others] }: Row): AccuracyResult[] {
  return [skein, ...others.filter(({ isDefault, detector }) => isDefault !== true && detector !== 'skein')]
}

/** The ranked table comes first. */
function tablesOf(rows: readonly Row[]): Table[] {
  const tuned = cellsOf('At equal detection time', rows, (row) => [
    ...rivalsOf(row),
    ...row.systems.filter(isSkeinVariant),
  ])
  // With its defaults, no system tells a VM pause from a freeze, so that row would only repeat another.
  const distinct = rows.filter(
    ({ heading }) => rows.length === 1 || heading !== CONDITIONS['machine pauses'][0],
  )
  const defaults = cellsOf('With default settings', distinct, ({ systems }) =>
    systems.filter((one) => one.isDefault === true || isQuietSkein(one)),
  )
  const isIn = ({ headings, rows }: typeof tuned, shown: string) =>
    [headings, ...rows].flat().some((cell) => cell.includes(shown))
  const noteOf = (isShown: (shown: string) => boolean) =>
    LEGEND.flatMap(([shown, text]) => (isShown(shown) ? text : [])).join(' ')
  const title = `Each row names a disturbance, then the failure to detect. Each cell shows the mean seconds until all ${SHIPPED.nodes} nodes detect it / the false positives in ${rows[0]!.systems[0].replicates} runs (the majority reported a live node as failed).`
  return [
    { title, ...tuned, note: noteOf((shown) => isIn(tuned, shown)) },
    {
      title: 'The same with default settings, which differ mainly in their timeouts and are not ranked',
      ...defaults,
      note: noteOf((shown) => isIn(defaults, shown) && !isIn(tuned, shown)),
    },
  ]
}

function cellsOf(
  corner: string,
  rows: readonly Row[],
  systemsOf: (row: Row) => readonly AccuracyResult[],
): Pick<Table, 'headings' | 'rows'> {
  const systems = systemsOf(quietOf(rows))
  return {
    headings: [corner, ...systems.map(nameOf)],
    rows: [
      ...rows.map((row) => [row.heading, ...systemsOf(row).map(cellOf)]),
      ['Packets/s per node', ...systems.map((system) => trafficOf(system).toFixed(1).padStart(4))],
    ],
  }
}

/** The row whose traffic is shown. */
function quietOf(rows: readonly Row[]): Row {
  return rows.find(({ heading }) => heading === CONDITIONS['power loss'][0]) ?? rows[0]!
}

function cellOf(result: AccuracyResult): string {
  const { faults, undetected = 0, mistakes } = result
  const missed = undetected === faults ? 'missed' : `${undetected} missed`
  return `${(undetected > 0 ? missed : secondsText(result)).padStart(4)} / ${mistakes}`
}

function secondsText(result: AccuracyResult): string {
  return (detectionMs(result) / 1000).toFixed(1)
}

function trafficOf({ packetsPerNodeSecond = Number.NaN }: AccuracyResult): number {
  return packetsPerNodeSecond
}

function isSkeinVariant(setting: Setting): boolean {
  return setting.detector === 'skein' && setting.isDefault !== true && !isQuietSkein(setting)
}

/** It is shown beside the defaults, because its detection time is that of memberlist's. */
function isQuietSkein({ detector, threshold }: Setting): boolean {
  return detector === 'skein' && threshold === QUIET_SKEIN.intervalMs
}

function nameOf(setting: Setting): string {
  if (isQuietSkein(setting)) return 'skein-quiet'
  return isSkeinVariant(setting) ? 'skein-3' : (NAMES[setting.detector] ?? setting.detector)
}

/** A system has less traffic if another sends this many times its packets. */
const TRAFFIC_RATIO_MIN = 1.5
/** The tuned times are only roughly equal, so a smaller ratio says nothing about the systems. */
const TIME_RATIO_MIN = 1.25

interface Criterion {
  isBetter(own: AccuracyResult, other: AccuracyResult): boolean
  /** Says what the winner is best for, and compares it with the closest of those that it beats. */
  text(row: Row, own: AccuracyResult, others: readonly AccuracyResult[]): string
}

/** In order of precedence: detecting the failure at all, accuracy, speed. */
const CRITERIA: readonly Criterion[] = [
  {
    isBetter: (own, other) => detects(own) && !detects(other),
    text: ({ failure }) => `${failure} (it alone detects that)`,
  },
  {
    isBetter: errsLessByRun,
    text: ({ phrase }, own, others) =>
      `${phrase} (${own.mistakes} false positives against ${fewest(others).mistakes} for ${proseName(fewest(others).detector)})`,
  },
  {
    isBetter: isFaster,
    text: ({ failure }, own, others) =>
      `${failure} (detected ${whenText(own)}, the next ${whenText(fastest(others))})`,
  },
]

interface Win {
  readonly row: Row
  readonly winner: AccuracyResult
  readonly reason: string
}

/** Returns undefined unless skein and another system ran. */
export function systemsAnswer(results: readonly AccuracyResult[], framing: Framing): Answer | undefined {
  const rows = rowsOf(results)
  if (rows.length === 0) return undefined
  const wins = rows.flatMap(winOf)
  const names = rivalsOf(rows[0]!).map(({ detector }) => detector)
  const winsOf = (name: string) => wins.filter(({ winner }) => winner.detector === name)
  const most = Math.max(...names.map((name) => winsOf(name).length))
  const best = names.filter((name) => winsOf(name).length === most)
  const tied = rows.filter((row) => !wins.some((win) => win.row === row)).map(({ phrase }) => phrase)
  const winners = [...groupBy(wins, ({ winner }) => winner.detector)].sort(
    ([, a], [, b]) => b.length - a.length,
  )
  const reasons = winners.map(
    ([name, own]) => `${proseName(name)} is best for ${ALL_OF.format(own.map(({ reason }) => reason))}`,
  )
  const runs = `${rows[0]!.systems[0].replicates} simulated runs per condition`
  return {
    question: 'Which system detects failures best?',
    best,
    sentences: [
      firstText(best, names.length, framing),
      ...(wins.length === 0
        ? []
        : [`With the other systems tuned to match skein on a power loss, ${reasons.join('; ')}.`]),
      ...(tied.length === 0 ? [] : [`It is a tie for ${ALL_OF.format(tied)}.`]),
      ...costText(rows, best[0]!),
      certaintyText(`has ${runs}, with models of all systems but skein`, framing),
    ],
    tables: tablesOf(rows),
    plot: plotOf(
      rows,
      winsOf(best[0]!)[0]?.row ?? quietOf(rows),
      best.length === 1 && framing.isMain ? best : [],
    ),
  }
}

function firstText(best: readonly string[], count: number, { isMain }: Framing): string {
  const names = best.map(proseName)
  if (best.length === count)
    return `It is a tie: at equal detection time, none of the ${count} systems is clearly best.`
  if (!isMain)
    return `Among ${count} systems, ${ALL_OF.format(names)} ${best.length === 1 ? 'ranks' : 'are tied for'} first.`
  if (best.length > 1)
    return `Recommended: ${ANY_OF.format(names)}, which are tied for first among ${count} systems.`
  const settings = best[0] === 'skein' ? 'with its default settings' : "tuned to skein's detection time"
  return `Recommended: ${names[0]} ${settings}, which ranks first among ${count} systems.`
}

/** Narrows the systems by each criterion in turn. Empty if several remain. */
function winOf(row: Row): Win[] {
  let remaining = rivalsOf(row)
  for (const { isBetter, text } of CRITERIA) {
    const before = remaining
    remaining = before.filter((own) => !before.some((other) => isBetter(other, own)))
    const [winner] = remaining
    if (winner === undefined || remaining.length > 1) continue
    return [
      {
        row,
        winner,
        reason: text(
          row,
          winner,
          before.filter((other) => isBetter(winner, other)),
        ),
      },
    ]
  }
  return []
}

/** Lists where another system is significantly better than `name`, and the worst of its false positives. */
function costText(rows: readonly Row[], name: string): string[] {
  const ownIn = (row: Row) => rivalsOf(row).find(({ detector }) => detector === name)!
  const betterIn = (row: Row, isBetter: Criterion['isBetter']) =>
    rivalsOf(row).filter((other) => isBetter(other, ownIn(row)))
  const against = (other: AccuracyResult, figure: unknown) => `(${proseName(other.detector)}: ${figure})`
  const worst = rows.reduce((a, b) => (ownIn(b).mistakes! > ownIn(a).mistakes! ? b : a))
  const losses = rows.flatMap((row) => {
    const [own, faster, surer] = [ownIn(row), betterIn(row, isFaster), betterIn(row, errsLessByRun)]
    const variant = row.systems.find(
      (one) => name === 'skein' && nameOf(one) === 'skein-3' && errsLessByRun(one, own),
    )
    const remedy = variant && ` (${variant.mistakes} if set to tolerate freezes: see skein-3 below)`
    const rival = surer.length === 0 ? undefined : ` ${against(fewest(surer), fewest(surer).mistakes)}`
    const hasMistakes = rival !== undefined || (row === worst && own.mistakes! > 0)
    return [
      ...(hasMistakes
        ? [`has ${own.mistakes} false positives with ${row.phrase}${rival ?? remedy ?? ''}`]
        : []),
      ...(faster.length === 0
        ? []
        : [`detects ${row.failure} ${whenText(own)} ${against(fastest(faster), whenText(fastest(faster)))}`]),
    ]
  })
  const quiet = quietOf(rows)
  const leanest = rivalsOf(quiet).reduce((a, b) => (trafficOf(b) < trafficOf(a) ? b : a))
  const isLeaner = TRAFFIC_RATIO_MIN * trafficOf(leanest) < trafficOf(ownIn(quiet))
  const packets = `sends ${trafficOf(ownIn(quiet)).toFixed(1)} packets/s per node`
  const traffic = isLeaner ? `${packets} ${against(leanest, trafficOf(leanest).toFixed(1))}` : packets
  return [`The cost: ${proseName(name)} ${ALL_OF.format([traffic, ...losses])}.`]
}

/** Plots the time for one failure against the false positives of all conditions. */
function plotOf(rows: readonly Row[], shown: Row, recommended: readonly string[]): TradeOff {
  const mistakesOf = ({ detector, threshold, isDefault }: AccuracyResult): number =>
    rows
      .flatMap(({ systems }) => systems)
      .filter(
        (one) => one.detector === detector && one.threshold === threshold && one.isDefault === isDefault,
      )
      .reduce((sum, { mistakes = 0 }) => sum + mistakes, 0)
  const timed = shown.systems.filter(
    ({ detector, isDefault, undetected = 0 }) =>
      undetected === 0 && (detector !== 'skein' || isDefault === true),
  )
  const lines = [...groupBy(timed, nameOf)].map(([name, own]): Line => {
    const isStressed = recommended.includes(own[0].detector)
    return {
      detector: own[0].detector,
      label: isStressed ? `${name} (recommended)` : name,
      isStressed,
      points: own.map((one) => ({
        ms: detectionMs(one),
        count: mistakesOf(one),
        marker: rivalsOf(shown).includes(one) ? 'filled' : 'hollow',
      })),
    }
  })
  return {
    title: 'Detection time against false positives',
    note: 'Lower left is better. A false positive reports a live node as failed. The other systems have a filled marker when tuned to match skein on a power loss, and a hollow one with their defaults.',
    timeLabel: `mean time to detect ${shown.failure}`,
    countLabel: `false positives in all ${rows.length * shown.systems[0].replicates!} runs`,
    isRate: false,
    lines,
  }
}

function detects({ faults, undetected }: AccuracyResult): boolean {
  return undetected !== faults
}

function isFaster(own: AccuracyResult, other: AccuracyResult): boolean {
  return isFasterByRun(own, other, TIME_RATIO_MIN)
}

function fewest(results: readonly AccuracyResult[]): AccuracyResult {
  return results.reduce((a, b) => (b.mistakes! < a.mistakes! ? b : a))
}

function fastest(results: readonly AccuracyResult[]): AccuracyResult {
  return results.toSorted(
    (a, b) => (a.undetected ?? 0) - (b.undetected ?? 0) || detectionMs(a) - detectionMs(b),
  )[0]!
}

function whenText(result: AccuracyResult): string {
  const { faults = 0, undetected = 0 } = result
  return undetected > 0 ? `in ${faults - undetected} of ${faults} runs` : `in ${secondsText(result)} s`
}

function proseName(detector: string): string {
  return `${detector === 'fixed' ? 'the ' : ''}${nameOf({ detector, isDefault: true, threshold: Number.NaN })}`
}
