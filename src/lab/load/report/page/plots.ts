/** Plots the cluster size over time, convergence, and the cost per node. */
import * as Plot from '@observablehq/plot'
import { element } from '../../../../operate/page/element.js'
import { timeText } from '../../../../operate/page/format.js'
import type { CostName } from '../../growth.js'
import type { LoadResult } from '../../result.js'
import { eventMarks } from './timeline.js'

const HEIGHT = 260
const MARGINS = { marginLeft: 50, marginTop: 26, marginBottom: 36 } as const

export function drawSizes(result: LoadResult, width: number): Element {
  const { line, sizes, timeline } = result
  const dots = sizes.map(([second, members, nodes]) => ({ second, members, nodes }))
  const seconds = dots.map(({ second }) => second)
  const domain = [seconds.reduce((a, b) => Math.min(a, b), 0), seconds.reduce((a, b) => Math.max(a, b), 1)]
  const most = dots.reduce((a, { members }) => Math.max(a, members), line.nodes)
  const events = eventMarks(result, timeline.timedFromMs, domain)
  const plot = Plot.plot({
    width,
    height: HEIGHT,
    ...MARGINS,
    ariaLabel: `${line.scenario}: reachable members per node over time`,
    x: { label: 'seconds →', ticks: 5, domain, inset: 8 },
    y: { label: '↑ reachable members', grid: true, domain: [0, most], insetTop: 8 },
    r: { domain: [0, most], range: [1.5, 6] },
    marks: [
      events.rules(),
      Plot.dot(dots, { x: 'second', y: 'members', r: 'nodes', fill: 'var(--line)', fillOpacity: 0.75 }),
      Plot.tip(
        dots,
        Plot.pointer({
          x: 'second',
          y: 'members',
          title: ({ second, members, nodes }) => `${nodes} nodes see ${members} members after ${second} s`,
        }),
      ),
    ],
  })
  return element('div', {}, plot, element('p', { class: 'keys' }, ...events.keys))
}

/** Plots convergence, with one curve per cluster size. */
export function drawAgreement(results: readonly LoadResult[], width: number): Element {
  const steps = results.flatMap(({ line, agreedMs }) =>
    agreedMs.map((ms, i) => ({ nodes: line.nodes, ms, share: (i + 1) / agreedMs.length })),
  )
  return Plot.plot({
    width,
    height: HEIGHT,
    ...MARGINS,
    ariaLabel: `${results[0]?.line.scenario}: share of converged nodes over time`,
    x: { label: 'time →', ticks: Math.floor(width / 80), tickFormat: timeText, zero: true },
    y: { label: '↑ converged nodes', grid: true, domain: [0, 1], tickFormat: '.0%' },
    color: { type: 'ordinal', scheme: 'viridis', legend: results.length > 1, label: 'nodes' },
    marks: [
      Plot.line(steps, {
        x: 'ms',
        y: 'share',
        z: 'nodes',
        stroke: results.length > 1 ? 'nodes' : 'var(--line)',
        curve: 'step-after',
      }),
      Plot.tip(
        steps,
        Plot.pointer({
          x: 'ms',
          y: 'share',
          title: ({ nodes, ms, share }) =>
            `${Math.round(100 * share)} % of ${nodes} nodes after ${timeText(ms)}`,
        }),
      ),
    ],
  })
}

export const COST_LABELS = {
  cpu: 'CPU ms/s',
  bytes: 'bytes/s of heartbeats and gossip',
  traffic: 'bytes/s of all traffic',
  busiestTraffic: 'bytes/s of the busiest node',
  busiestCpu: 'CPU ms/s of the busiest node',
  memory: 'KiB of memory',
} as const satisfies Record<CostName, string>

export function drawCost(
  name: CostName,
  points: readonly { readonly nodes: number; readonly cost: number }[],
  width: number,
): Element {
  return Plot.plot({
    width,
    height: HEIGHT,
    ...MARGINS,
    marginLeft: 60,
    ariaLabel: `${COST_LABELS[name]} per node, against cluster size`,
    x: { type: 'log', label: 'nodes →', ticks: points.map(({ nodes }) => nodes), tickFormat: 'd' },
    y: { label: `↑ ${COST_LABELS[name]}`, grid: true, zero: true },
    marks: [
      Plot.line(points, { x: 'nodes', y: 'cost', stroke: 'var(--line)' }),
      Plot.dot(points, { x: 'nodes', y: 'cost', fill: 'var(--line)', r: 4 }),
      Plot.tip(points, Plot.pointer({ x: 'nodes', y: 'cost' })),
    ],
  })
}
