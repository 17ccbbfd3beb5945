/** Formats the comparison of systems with their default settings: where skein loses and what to choose. */
import type { AccuracyResult } from '../../lab/accuracy/result.js'
import { SHIPPED, type ShippedCondition } from '../../lab/accuracy/scenarios.js'
import { detectionMs } from '../../lab/accuracy/summary/curve.js'
import { groupBy } from '../../lab/accuracy/summary/group.js'
import { errsLessByRun, isFasterByRun } from '../../lab/accuracy/summary/paired.js'
import type { Paint } from '../style.js'
import { tableLines } from '../table.js'
import { wrapText } from '../wrap-text.js'

const NAMES: Readonly<Record<string, string>> = { akka: 'Akka', rapid: 'Rapid', fixed: '5 s timeout' }

/** The heading of each row, and the end of a sentence about it. */
const CONDITIONS: Readonly<Record<ShippedCondition, readonly [heading: string, clause: string]>> = {
  'killed process': ['Quiet; a process is killed', 'a process is killed'],
  'power loss': ['Quiet; power loss', 'a machine loses power'],
  'packet loss': ['10% packet loss; power loss', 'packets are lost'],
  'broken link': ['One broken link; power loss', 'a link is broken'],
  'process pauses': ['Processes freeze*; power loss', 'whole processes freeze for seconds'],
  'blocked application': ['App code blocks*; an app hangs', 'app code blocks or hangs'],
}

/** A system has less traffic if skein sends this many times its messages. */
const TRAFFIC_RATIO_MIN = 1.5
const LIST = new Intl.ListFormat('en-GB')

interface Row {
  readonly heading: string
  readonly clause: string
  /** skein comes first. */
  readonly systems: readonly [AccuracyResult, ...AccuracyResult[]]
}

/** Empty unless skein and another system ran. Omits the conditions that an interrupted run did not finish. */
export function shippedLines(results: readonly AccuracyResult[], paint: Paint): string[] {
  const own = results.filter(({ scenario }) => scenario === SHIPPED.id)
  const count = new Set(own.map(({ detector }) => detector)).size
  const rows = [...groupBy(own, ({ parameters }) => CONDITIONS[parameters!['condition'] as ShippedCondition])]
    .map(([[heading, clause], systems]): Row => ({ heading, clause, systems }))
    .filter(({ systems }) => systems.length === count && systems[0].detector === 'skein')
  if (count < 2 || rows.length === 0) return []
  const { systems } = rows[0]!
  const losses = lossesOf(rows)
  return [
    paint(
      'bold',
      `Failure detection with default settings, in a simulated cluster of ${SHIPPED.nodes} nodes`,
    ),
    'skein runs its real code. The others are models, written from their documentation and source.',
    'Each cell: mean time until all nodes detect the failure / false positives. Lower is better.',
    `False positives: how often in ${systems[0].replicates} runs the majority reported a live node as failed.`,
    '',
    ...tableLines(
      ['Condition; then the failure', ...systems.map(nameOf)],
      [
        ...rows.map((row) => [row.heading, ...row.systems.map(cellOf)]),
        ['Messages per node and second', ...systems.map((system) => trafficOf(system).toFixed(0))],
      ],
    ),
    '* Three live nodes per run, for 1 to 8 s each. A freeze stops all threads, as when a VM is paused.',
    'missed: not detected within 40 s.',
    '',
    ...(losses.length === 0
      ? []
      : ['Where skein loses:', ...losses.flatMap((text) => wrapText(`- ${text}.`, '  ')), '']),
    ...wrapText(choiceOf(rows)).map((line) => paint('bold', line)),
  ]
}

function cellOf(result: AccuracyResult): string {
  const { faults, undetected = 0, mistakes } = result
  const missed = undetected === faults ? 'missed' : `${undetected} missed`
  const time = undetected > 0 ? missed : `${(detectionMs(result) / 1000).toFixed(1)} s`
  return `${time.padStart(6)} / ${mistakes}`
}

function lossesOf(rows: readonly Row[]): string[] {
  const loss = (what: string, better: readonly AccuracyResult[]) =>
    better.length === 0 ? [] : [`${what} than ${LIST.format(better.map(proseNameOf))}`]
  const { systems } = rows[0]!
  return [
    ...rows.flatMap(({ clause, systems: [skein, ...others] }) => [
      ...loss(
        `When ${clause}, it is slower`,
        others.filter((other) => isFasterByRun(other, skein)),
      ),
      ...loss(
        `When ${clause}, it has more false positives`,
        others.filter((other) => errsLessByRun(other, skein)),
      ),
    ]),
    ...loss(
      'It sends more messages',
      systems.filter((other) => TRAFFIC_RATIO_MIN * trafficOf(other) < trafficOf(systems[0])),
    ),
  ]
}

/** Recommends the system that is best in the most conditions, and another one for each exception. */
function choiceOf(rows: readonly Row[]): string {
  const best = rows.map((row) => ({ ...row, names: bestOf(row).map(proseNameOf) }))
  const wins = (name: string) => best.filter(({ names }) => names.includes(name)).length
  const all = rows[0]!.systems.map(proseNameOf)
  const most = Math.max(...all.map(wins))
  const chosen = all.filter((name) => wins(name) === most)
  const exceptions = best.filter(({ names }) => !chosen.every((name) => names.includes(name)))
  const otherwise = [...groupBy(exceptions, ({ names }) => names.join(' or '))].map(
    ([names, own]) => `; choose ${names} if ${own.map(({ clause }) => clause).join(' or ')}`,
  )
  return `Choose ${chosen.join(' or ')}, which in ${most} of ${rows.length} conditions is the fastest of the systems with the fewest false positives${otherwise.join('')}.`
}

/** Narrows the systems to those that detect the failure, then to the most accurate, then to the fastest. */
function bestOf({ systems }: Row): readonly AccuracyResult[] {
  const detects = ({ faults, undetected }: AccuracyResult) => undetected !== faults
  const detectsMore = (own: AccuracyResult, other: AccuracyResult) => detects(own) && !detects(other)
  return [detectsMore, errsLessByRun, isFasterByRun].reduce<readonly AccuracyResult[]>(
    (remaining, isBetter) => remaining.filter((own) => !remaining.some((other) => isBetter(other, own))),
    systems,
  )
}

function trafficOf({ messagesPerNodeSecond = Number.NaN }: AccuracyResult): number {
  return messagesPerNodeSecond
}

function nameOf({ detector }: AccuracyResult): string {
  return NAMES[detector] ?? detector
}

function proseNameOf(result: AccuracyResult): string {
  return `${result.detector === 'fixed' ? 'the ' : ''}${nameOf(result)}`
}
