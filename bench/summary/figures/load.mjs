// The sections that run the load test at 1,000 nodes.
import { figure, medians, range, table } from '../../lib/markdown.mjs'
import { median, spread } from '../../lib/statistics.mjs'

const LOAD_TEST = { page: 'docs/reference/load-test.md', showsFailures: true }

/** The line of a scenario in each run. It is undefined for a run that was aborted earlier. */
const linesOf = (runs, kind) => runs.map((lines) => lines.find(({ scenario }) => scenario?.startsWith(kind)))
const secondsOf = (line) => (line?.lastMs ?? Number.POSITIVE_INFINITY) / 1000
const failedCalls = ({ failed, lost, calls }) => `${failed + lost} of ${calls}`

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

function timeText(lines) {
  return lines.every((line) => line?.ok)
    ? `${median(lines.map(secondsOf)).toFixed(1)} s`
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
      headline: ['form', 'crash'].map((kind) => timeText(linesOf(runs, kind))).join('; '),
    }
  },
}

export const loadShop = {
  ...LOAD_TEST,
  command: `skein load --nodes 1000 --program bench/membership/load/shop.mjs --program-options '{"shards":256}' --scenario crash:10`,
  smoke: '--nodes 8 --scenario crash:1 --rest 1',
  seconds: 170,
  format(runs) {
    const calls =
      (phase) =>
      ([line]) =>
        line?.[phase] ? failedCalls(line[phase]) : 'no result'
    const text = scenarioTable(runs, ['form', 'crash'], {
      ...CONVERGENCE,
      'Calls were affected for, s': measured(({ noticedMs }) => noticedMs && noticedMs / 1000),
      'Calls that failed or were skipped': calls('during'),
      'The same afterwards': calls('after'),
      'Shard starts': measured((line) => line.units?.starts),
      'Most owners of one shard': measured((line) => line.units?.ownersMax),
      'Descriptors per node': measured((line) => line.fdsPerNode),
    })
    const [crash] = linesOf(runs, 'crash')
    const during = crash?.ok && crash.during
    const percent = during && (100 * (during.failed + during.lost)) / during.calls
    return {
      text,
      method: medians(runs.length, 'runs'),
      headline: during ? `${figure(percent)}% of the calls fail` : 'does not recover in time',
    }
  },
}

export const loadPartition = {
  ...LOAD_TEST,
  command: "skein load --nodes 1000 --scenario 'partition:500|500:20s'",
  smoke: "--nodes 8 --scenario 'partition:4|4:6s'",
  seconds: 170,
  format: (runs) => ({
    text: scenarioTable(runs, ['partition'], CONVERGENCE),
    method: medians(runs.length, 'runs'),
    headline: timeText(linesOf(runs, 'partition')),
  }),
}
