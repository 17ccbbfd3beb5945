// The sections that run the load test at 1,000 nodes.
import { medians, range, table } from '../../lib/markdown.mjs'
import { median, spread } from '../../lib/statistics.mjs'

const LOAD_TEST = { page: 'docs/lab/load-test.md', showsFailures: true }

/** The line of a scenario in each run. It is undefined for a run that was aborted earlier. */
const linesOf = (runs, kind) => runs.map((lines) => lines.find(({ scenario }) => scenario?.startsWith(kind)))
const detectionSecondsOf = (line) => (line?.detectedMs ?? Number.POSITIVE_INFINITY) / 1000
const secondsOf = (line) => (line?.lastMs ?? Number.POSITIVE_INFINITY) / 1000

/** A row that summarizes one field over the runs that have it. */
const measured = (of) => (lines) => {
  const values = lines.flatMap((line) => (line && of(line)) ?? [])
  return values.length === 0 ? 'no result' : range(spread(values))
}

const CONVERGENCE = {
  'Runs that passed': (lines) => `${lines.filter((line) => line?.ok).length} of ${lines.length}`,
  'All views agree, s': (lines) => range(spread(lines.map(secondsOf))),
  'Event loop lag (p99), s': measured((line) => line.loopLagP99Ms / 1000),
  'False unreachables': measured((line) => line.falseUnreachable),
}

function scenarioTable(runs, kinds, rows) {
  const columns = kinds.map((kind) => linesOf(runs, kind))
  return table(
    ['', ...columns.map((lines, at) => `\`${lines.find(Boolean)?.scenario ?? kinds[at]}\``)],
    Object.entries(rows).map(([title, cellOf]) => [title, ...columns.map(cellOf)]),
  )
}

function outcomeText(runs, kind) {
  const lines = linesOf(runs, kind)
  return lines.every((line) => line?.ok)
    ? `takes ${median(lines.map(secondsOf)).toFixed(1)} s`
    : `fails in ${lines.filter((line) => !line?.ok).length} of ${lines.length} runs`
}

export const load = {
  ...LOAD_TEST,
  command: 'skein load --nodes 1000 --scenario form,add:20,quiet:5s,crash:10',
  smoke: '--nodes 30',
  runs: 3,
  seconds: 200,
  format(runs) {
    const changes = scenarioTable(runs, ['form', 'add', 'crash'], {
      ...CONVERGENCE,
      'Gossip messages per node': measured((line) => line.work?.gossipMessages),
      'Copies per update': measured((line) => line.work?.copiesPerUpdate),
    })
    const idle = scenarioTable(runs, ['quiet'], {
      'Traffic per node, B/s': measured((line) => line.bytesPerNodeSecond),
      'CPU time per node, ms/s': measured((line) => line.cpuMsPerNodeSecond),
      'Memory per node, MiB': measured((line) => line.rssKiBPerNode / 1024),
      'Descriptors per node': measured((line) => line.fdsPerNode),
    })
    return {
      text: `${changes}\n\n${idle}`,
      method: medians(runs.length, 'runs'),
      headline: `forming the cluster ${outcomeText(runs, 'form')}, and detecting the ten crashes on every node ${outcomeText(runs, 'crash')}`,
    }
  },
}

const SHOP = `--program bench/membership/load/shop.mjs --program-options '{"shards":256}'`
const PARTITION = "--nodes 1000 --scenario 'partition:500|500:20s'"

/** Sums one phase over all runs. */
const failedCalls = (phase) => (lines) => {
  if (!lines.every((line) => line?.[phase])) return 'no result'
  const sum = (name) => lines.reduce((total, line) => total + line[phase][name], 0)
  return `${sum('failed') + sum('lost')} of ${sum('calls')}`
}

const CALLS = {
  'Calls that failed or were skipped, in all runs': failedCalls('during'),
  'The same afterwards': failedCalls('after'),
  'Members downed': measured((line) => line.downed),
  'Most owners of one shard': measured((line) => line.units?.ownersMax),
}

const DETECTION = {
  'Each half has detected the other, s': (lines) => range(spread(lines.map(detectionSecondsOf))),
}

const DILATION = {
  'Highest factor': measured((line) => line.dilation),
  'Cluster time, s': measured((line) => line.clusterMs / 1000),
  'Real time, s': measured((line) => line.realMs / 1000),
  'Busiest node in its busiest second, cores': measured(
    (line) => line.busiestNode?.peakCpuMsPerSecond / 1000,
  ),
}

const AT_REST = {
  'Busiest node afterwards, cores': measured((line) => line.atRest?.busiestNode?.cpuMsPerSecond / 1000),
}

/** A section with one table, which has a column for each of `kinds`. */
function section({ kinds, rows, ...others }) {
  const format = (runs) => ({
    text: scenarioTable(runs, kinds, { ...CONVERGENCE, ...rows }),
    method: medians(runs.length, 'runs'),
  })
  return { ...LOAD_TEST, ...others, format }
}

export const DILATED = {
  'dilated-shop': section({
    command: `skein load --nodes 1000 ${SHOP} --scenario crash:10 --dilate auto`,
    smoke: '--nodes 8 --scenario crash:1 --rest 1',
    runs: 3,
    seconds: 900,
    kinds: ['form', 'crash'],
    rows: { ...CALLS, ...DILATION, ...AT_REST },
  }),
  'dilated-split': section({
    command: `skein load ${PARTITION} --dilate auto`,
    smoke: "--nodes 8 --scenario 'partition:4|4:6s'",
    runs: 3,
    seconds: 900,
    kinds: ['partition'],
    rows: { ...DETECTION, ...DILATION },
  }),
}
