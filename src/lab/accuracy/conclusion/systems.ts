/** Arranges the results of the shipped systems by condition, with their defaults and at equal detection time. */
import { QUIET_SKEIN } from '../protocols/protocols.js'
import type { AccuracyResult } from '../result.js'
import { SHIPPED, type ShippedCondition } from '../scenarios.js'
import { detectionMs } from '../summary/curve.js'
import { groupBy } from '../summary/group.js'
import type { Table } from './answer.js'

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

export interface Row {
  readonly heading: string
  readonly phrase: string
  readonly failure: string
  /** skein with its defaults comes first. */
  readonly systems: readonly [AccuracyResult, ...AccuracyResult[]]
}

type Setting = Pick<AccuracyResult, 'detector' | 'threshold' | 'isDefault'>

/** Empty unless skein and another system ran. Omits the conditions that an interrupted run did not finish. */
export function rowsOf(results: readonly AccuracyResult[]): Row[] {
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
export function rivalsOf({ systems: [skein, ...others] }: Row): AccuracyResult[] {
  return [skein, ...others.filter(({ isDefault, detector }) => isDefault !== true && detector !== 'skein')]
}

/** The ranked table comes first. */
export function tablesOf(rows: readonly Row[]): Table[] {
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
export function quietOf(rows: readonly Row[]): Row {
  return rows.find(({ heading }) => heading === CONDITIONS['power loss'][0]) ?? rows[0]!
}

function cellOf(result: AccuracyResult): string {
  const { faults, undetected = 0, mistakes } = result
  const missed = undetected === faults ? 'missed' : `${undetected} missed`
  return `${(undetected > 0 ? missed : secondsText(result)).padStart(4)} / ${mistakes}`
}

export function secondsText(result: AccuracyResult): string {
  return (detectionMs(result) / 1000).toFixed(1)
}

export function trafficOf({ packetsPerNodeSecond = Number.NaN }: AccuracyResult): number {
  return packetsPerNodeSecond
}

function isSkeinVariant(setting: Setting): boolean {
  return setting.detector === 'skein' && setting.isDefault !== true && !isQuietSkein(setting)
}

/** It is shown beside the defaults, because its detection time is that of memberlist's. */
function isQuietSkein({ detector, threshold }: Setting): boolean {
  return detector === 'skein' && threshold === QUIET_SKEIN.intervalMs
}

export function nameOf(setting: Setting): string {
  if (isQuietSkein(setting)) return 'skein-quiet'
  return isSkeinVariant(setting) ? 'skein-3' : (NAMES[setting.detector] ?? setting.detector)
}
