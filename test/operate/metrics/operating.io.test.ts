/** Checks the alerts, Grafana dashboard and monitoring page against the exported metrics. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { INSTANCE_STATES } from '../../../src/messaging/instances/instance-status.js'
import { createTransport } from '../../../src/node/index.js'
import { CALL_METRICS } from '../../../src/operate/metrics/calls.js'
import { METRICS } from '../../../src/operate/metrics/catalogue.js'
import { prometheusName } from '../../../src/operate/metrics/collecting.js'
import { collectCluster } from '../../../src/operate/metrics/prometheus.js'
import { Nodes } from '../../cluster/support.js'
import { ROOT } from '../../repo/source/tree.js'
import { type Sample, scrape } from './scrape.js'

const read = (name: string) => readFileSync(join(ROOT, 'docs/operating', name), 'utf8')

interface Rule {
  readonly alert: string
  readonly expr: string
  readonly labels: Readonly<Record<string, string>>
  readonly annotations: Readonly<Record<string, string>>
}

interface Panel {
  readonly type: string
  readonly title: string
  readonly gridPos: Readonly<Record<'x' | 'y' | 'w' | 'h', number>>
  readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[]
}

interface Dashboard {
  readonly panels: readonly Panel[]
  readonly templating: { readonly list: readonly { readonly name: string; readonly query: unknown }[] }
  readonly annotations: { readonly list: readonly { readonly expr: string }[] }
}

const { groups } = parse(read('alerts.yaml')) as { groups: { rules: Rule[] }[] }
const rules = groups.flatMap((group) => group.rules)
const dashboard = JSON.parse(read('grafana-dashboard.json')) as Dashboard
const page = read('monitoring.md')
const reference = read('../reference/metrics.md')

const LABELS = new Map(
  METRICS.map((metric) => [
    prometheusName(metric),
    ['skein_cluster', 'skein_node', 'instance', ...(metric.label === undefined ? [] : [metric.label])],
  ]),
)
for (const { name, kind, labels } of CALL_METRICS)
  LABELS.set(name, [
    'skein_cluster',
    'skein_node',
    'instance',
    ...labels,
    ...(kind === 'histogram' ? ['le'] : []),
  ])

let samples: readonly Sample[]
let nodes: Nodes

beforeAll(async () => {
  nodes = new Nodes('memory')
  const { registry } = collectCluster(await nodes.join(), { registry: new Registry() })
  const transport = await createTransport({
    listen: '127.0.0.1:0',
    setup: (self) => self.handle('echo', () => {}),
  })
  collectCluster(transport, { registry })
  await transport.router(transport.address).request('echo', '')
  const states = INSTANCE_STATES.map((state) => ({
    name: 'skein_instance_state',
    labels: { state },
    value: 1,
  }))
  samples = [...(await scrape(registry)), ...states]
  await transport.close()
})

afterAll(() => nodes.end())

/** Returns the unknown metrics and labels in a PromQL expression. Does not check its syntax. */
function faultsOf(expression: string, named: readonly string[] = []): string[] {
  const selectors = [...expression.matchAll(/\b(skein_\w+)\b(?:\{([^}]*)\})?/g)].filter(
    ([, name]) =>
      // Labels of ours begin like metrics.
      !['skein_cluster', 'skein_node'].includes(name!),
  )
  const grouped = [...expression.matchAll(/\bby\s*\(([^)]*)\)/g)].flatMap(([, list]) => list!.split(/,\s*/))
  const faults = selectors.length === 0 ? [`no metric in ${expression}`] : []
  for (const [, name, matchers = ''] of selectors) {
    const labels = LABELS.get(name!.replace(/(?<=_seconds)_(bucket|count|sum)$/, ''))
    if (labels === undefined) {
      faults.push(`there is no ${name}`)
      continue
    }
    for (const label of [...grouped, ...named])
      if (!labels.includes(label)) faults.push(`${name} has no ${label}`)
    for (const [, label, , text] of matchers.matchAll(/(\w+)\s*(=~|!~|!=|=)\s*"([^"]*)"/g)) {
      if (!labels.includes(label!)) faults.push(`${name} has no ${label}`)
      else if (!text!.startsWith('$')) faults.push(...unknownValues(name!, label!, text!.split('|')))
    }
  }
  return faults
}

function unknownValues(name: string, label: string, values: readonly string[]): string[] {
  const known = samples.filter((sample) => sample.name === name).map(({ labels }) => labels[label])
  return values.filter((value) => !known.includes(value)).map((value) => `${name} has no ${label} ${value}`)
}

const labelsIn = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, label]) => label!)

it('an expression with a metric, a label or a value that does not exist is detected', () => {
  expect(faultsOf('max(skein_members{skein_cluster="$cluster", status="up"})', ['status'])).toEqual([])
  expect(faultsOf('max by (status) (skein_ready) + skein_memberz')).toEqual([
    'skein_ready has no status',
    'there is no skein_memberz',
  ])
  expect(faultsOf('skein_members{status=~"up|gone", state="up"}')).toEqual([
    'skein_members has no status gone',
    'skein_members has no state',
  ])
  expect(faultsOf('vector(1)')).toEqual(['no metric in vector(1)'])
})

describe('alerts.yaml', () => {
  it.each(rules.map((rule) => [rule.alert, rule] as const))(
    '%s uses existing metrics and labels',
    (_, rule) => {
      const { expr, labels, annotations } = rule
      const text = Object.values(annotations).join('\n')
      expect(faultsOf(expr, labelsIn(text, /\$labels\.(\w+)/g))).toEqual([])
      expect(['critical', 'warning']).toContain(labels['severity'])
      expect(Object.keys(annotations)).toEqual(['summary', 'runbook'])
    },
  )

  it('has the alerts that monitoring.md explains', () => {
    const explained = labelsIn(page, /^\| `(Skein\w+)` \|/gm)
    expect(explained).toEqual(rules.map(({ alert }) => alert))
  })
})

describe('grafana-dashboard.json', () => {
  const charts = dashboard.panels.filter(({ type }) => type !== 'row')

  it.each(charts.map((panel) => [panel.title, panel] as const))(
    '%s uses existing metrics and labels',
    (_, panel) => {
      expect(panel.targets?.length).toBeGreaterThan(0)
      for (const { expr, legendFormat } of panel.targets ?? [])
        expect(faultsOf(expr, labelsIn(legendFormat, /\{\{(\w+)\}\}/g))).toEqual([])
    },
  )

  it('uses existing metrics in its variables and annotations', () => {
    const queries = dashboard.templating.list.flatMap(({ query }) =>
      typeof query === 'string' ? [] : [(query as { query: string }).query],
    )
    for (const query of queries) {
      const [, selector, label] = /^label_values\((.*), (\w+)\)$/.exec(query) ?? []
      expect(faultsOf(selector ?? '', [label ?? ''])).toEqual([])
    }
    for (const { expr } of dashboard.annotations.list) expect(faultsOf(expr)).toEqual([])
  })

  it('has no overlapping panels', () => {
    const taken = new Map<string, string>()
    for (const { title, gridPos } of dashboard.panels) {
      expect(gridPos.x + gridPos.w).toBeLessThanOrEqual(24)
      for (let x = gridPos.x; x < gridPos.x + gridPos.w; x++) {
        for (let y = gridPos.y; y < gridPos.y + gridPos.h; y++) {
          expect(taken.get(`${x},${y}`), `under ${title}`).toBeUndefined()
          taken.set(`${x},${y}`, title)
        }
      }
    }
  })
})

it('metrics.md lists every metric, and neither page names one that is not there', () => {
  const expected = METRICS.map((metric) => {
    const { kind, label, help } = metric
    return `| \`${prometheusName(metric)}\` | ${kind} | ${label === undefined ? '' : `\`${label}\``} | ${help} |`
  })
  for (const { name, kind, labels, help } of CALL_METRICS)
    expected.push(`| \`${name}\` | ${kind} | \`${labels.join('`, `')}\` | ${help} |`)
  const table = reference.split('\n').filter((line) => line.startsWith('| `skein_'))
  expect(table).toEqual(expected)
  const named = labelsIn(page + reference, /`(skein_\w+)/g).filter(
    (name) => !name.startsWith('skein_cluster') && name !== 'skein_node',
  )
  expect(named.filter((name) => !LABELS.has(name))).toEqual([])
})
