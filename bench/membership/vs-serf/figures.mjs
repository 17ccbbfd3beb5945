// Summarizes the runs, and compares skein with the best serf profile for each measure.
import { rounded, spread } from '../../lib/statistics.mjs'
import { target } from '../../lib/target.mjs'

/** Lower is better for every measure. */
export const MEASURES = [
  { name: 'formSeconds', title: 'form, s', of: ({ form }) => seconds(form) },
  { name: 'crashSeconds', title: 'crash seen by all, s', of: ({ crash }) => seconds(crash) },
  { name: 'silentSeconds', title: 'silence seen by all, s', of: ({ silent }) => seconds(silent) },
  {
    name: 'cpuMsPerNodeSecond',
    title: 'CPU of a node, ms/s',
    of: ({ quiet }) => quiet?.cpuMsPerNodeSecond,
  },
  {
    name: 'wireBytesPerNodeSecond',
    title: 'traffic of a node, B/s',
    of: ({ quiet }) => quiet?.wireBytesPerNodeSecond,
  },
  { name: 'rssKiBPerNode', title: 'memory of a node, KiB', of: ({ quiet }) => quiet?.rssKiBPerNode },
  {
    name: 'falseUnreachable',
    title: 'false unreachables',
    of: (run) => Object.values(run).reduce((sum, { falseUnreachable }) => sum + falseUnreachable, 0),
  },
]

/** Infinity if the cluster never converged; undefined if the scenario did not run. */
function seconds(result) {
  if (result === undefined) return undefined
  return result.lastMs === null ? Number.POSITIVE_INFINITY : result.lastMs / 1000
}

/**
 * Returns `{measure, peers, ratio}` for each measure. `runs` maps peer names to results of `runPeer`. `peers`
 * maps names to `{median, min, max, runs}`. `ratio` is serf's best median divided by skein's.
 */
export function rowsOf(runs) {
  return MEASURES.map(({ name, of }) => {
    const peers = Object.fromEntries(
      Object.entries(runs).flatMap(([peer, results]) => {
        const values = results.map(of).filter((value) => value !== undefined)
        return values.length === 0 ? [] : [[peer, spreadOf(values)]]
      }),
    )
    const [best, skein] = [bestOfSerf(peers), peers.skein]
    const ratio = best !== undefined && skein?.median > 0 ? rounded(best.median / skein.median) : null
    return { measure: name, peers, ratio }
  })
}

/** The targets apply to 100 nodes, and to 50 nodes with one process each. */
export function targetsOf(rows, nodes, isOneProcessPerNode) {
  const applies = nodes === 100 || (nodes === 50 && isOneProcessPerNode)
  const of = (measure) => rows.find((row) => row.measure === measure)
  const { peers, ratio } = of('formSeconds')
  const bestRun = bestOfSerf(peers)?.min
  const toBestRun = bestRun === undefined ? undefined : peers.skein && peers.skein.median / bestRun
  const cpu = of('cpuMsPerNodeSecond').ratio
  return [
    target(`${nodes} nodes: form, to the best run of serf`, '<= 1x', toBestRun, applies),
    target(`${nodes} nodes: form, times faster than the median of serf`, '>= 20x', ratio, applies),
    target(`${nodes} nodes: crash seen by all, times faster`, '>= 15x', of('crashSeconds').ratio, applies),
    target(`${nodes} nodes: CPU of a node, to serf`, '<= 1x', cpu && 1 / cpu, applies),
  ].filter((entry) => entry !== undefined)
}

function bestOfSerf(peers) {
  const profiles = Object.entries(peers).filter(([name]) => name !== 'skein')
  return profiles.map(([, figures]) => figures).sort((a, b) => (a.median < b.median ? -1 : 1))[0]
}

function spreadOf(values) {
  const runs = values.map(rounded)
  return { ...spread(runs), runs }
}
