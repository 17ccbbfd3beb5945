/** Checks the alerts, dashboard and metrics with `promtool`, if it is installed. */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { parse, stringify } from 'yaml'
import { collectCluster } from '../../../src/operate/metrics/prometheus.js'
import { Nodes } from '../../cluster/support.js'
import { areInstalled, Programs } from '../../e2e/kubernetes/programs.js'
import { ROOT } from '../../repo/source/tree.js'

const ALERTS = join(ROOT, 'docs/operating/alerts.yaml')
const DASHBOARD = join(ROOT, 'docs/operating/grafana-dashboard.json')

/** By node and metric, a value for each minute: `0+2x3` is 0 2 4 6, and `_` a scrape that failed. */
type Course = Readonly<Record<string, Readonly<Record<string, string>>>>

/** A node with 60 calls of one type per minute. */
function calls(direction: string, code: string, errors: string): Course {
  const labels = `direction="${direction}" type="price"`
  return {
    a: {
      [`call_duration_seconds_count ${labels}`]: '0+60x9',
      [`call_errors_total ${labels} code="ERR_SKEIN_${code}"`]: errors,
    },
  }
}

/** What happens, and the alerts that fire after so many minutes. */
const CASES: readonly (readonly [what: string, Course, minutes: number, firing: readonly string[]])[] = [
  [
    'one leader',
    { a: { is_leader: '1x9', ready: '1x9', in_cluster: '1x9' }, b: { is_leader: '0x9' } },
    9,
    [],
  ],
  ['two leaders for a minute', { a: { is_leader: '1x9' }, b: { is_leader: '0 0 1 1' } }, 3, []],
  ['two leaders', { a: { is_leader: '1x9' }, b: { is_leader: '1x9' } }, 3, ['SkeinClusterSplit']],
  ['another cluster', { a: { other_clusters: '1x9' } }, 2, ['SkeinOtherCluster']],
  ['a crash', { a: { unreachable_duration_seconds: '0 25' } }, 1, []],
  ['no decision', { a: { unreachable_duration_seconds: '0+60x9' } }, 2, ['SkeinMemberUnreachable']],
  ['a brief quorum loss', { a: { 'authority_waiting reason="voters"': '0 1 0' } }, 2, []],
  ['a lost quorum', { a: { 'authority_waiting reason="voters"': '0 1x9' } }, 2, ['SkeinQuorumMissing']],
  ['no agreement', { a: { convergence_blocked_seconds: '0+60x9' } }, 3, ['SkeinConvergenceBlocked']],
  ['a node that has closed', { a: { ready: '1 0x9', in_cluster: '1 stale' } }, 9, ['SkeinNodeNotReady']],
  ['a slow start', { a: { ready: '0 0 1x9', in_cluster: '0 0 1x9' } }, 9, []],
  ['a start that is given up', { a: { ready: '0 stale', in_cluster: '0 stale' } }, 8, []],
  [
    'an endless wait',
    { a: { ready: '0x9', in_cluster: '0x9' } },
    9,
    ['SkeinNodeNeverJoins', 'SkeinNodeNotReady'],
  ],
  [
    'restarts without end',
    { a: { ready: '0 stale _x4 0 stale', in_cluster: '0 stale _x4 0 stale' } },
    9,
    ['SkeinNodeNeverJoins'],
  ],
  ['a stall', { a: { stalled_duration_seconds: '0 9 0' } }, 2, ['SkeinMemberStalled']],
  [
    'a downing',
    { a: { 'downing_decisions_total decision="downUnreachable"': '0 0 1x9' } },
    5,
    ['SkeinMembersDowned'],
  ],
  ['a decision for nothing', { a: { 'downing_decisions_total decision="downNothing"': '0+1x9' } }, 5, []],
  ['mistakes', { a: { detection_mistakes_total: '0+1x9' } }, 9, ['SkeinFalseSuspicions']],
  ['one loss', { a: { 'dead_letters_total reason="noHandler"': '0 1x9' } }, 6, []],
  [
    'losses, and a scrape that fails',
    { a: { 'dead_letters_total reason="noHandler"': '0+9x3 _ 45+9x9' } },
    8,
    ['SkeinMessagesLost'],
  ],
  ['a burst of errors', calls('in', 'REMOTE_ERROR', '0 0 60x9'), 4, []],
  ['rare errors', calls('in', 'REMOTE_ERROR', '0+1x9'), 9, []],
  ['a handler that keeps throwing', calls('in', 'REMOTE_ERROR', '0+60x9'), 4, ['SkeinHandlerFailing']],
  [
    'a handler that refuses its messages',
    calls('in', 'INVALID_MESSAGE', '0+24x9'),
    4,
    ['SkeinHandlerFailing'],
  ],
  ['the caller of that handler', calls('out', 'REMOTE_ERROR', '0+60x9'), 9, []],
  ['timeouts', calls('out', 'TIMEOUT', '0+30x9'), 4, ['SkeinCallsFailing']],
  ['a restart of an instance', { a: { 'instance_state peer="b" state="unreachable"': '1 1 stale' } }, 2, []],
  [
    'a wrong secret',
    { a: { 'instance_state peer="b" state="rejected"': '1x9' } },
    2,
    ['SkeinInstanceUnavailable'],
  ],
  ['a failover', { a: { 'work_wait_seconds reason="owner"': '0 24 0x9' } }, 2, []],
  ['a busy lock', { a: { 'work_wait_seconds reason="holder"': '0+60x9' } }, 9, []],
  ['a crash loop', { a: { 'work_wait_seconds reason="start"': '9 20 7 28 12' } }, 4, ['SkeinWorkWaiting']],
  ['one failed save', { a: { 'saves_failing name="carts"': '_ 1 0x9' } }, 2, []],
  ['one failed start', { a: { 'entities_unloadable name="carts"': '1x5 0' } }, 5, []],
  ['slow handlers', { a: { 'handler_hang_seconds handler="carts#pay"': '8x9' } }, 9, []],
  [
    'a failing alarm that moves',
    { a: { 'alarms_failing name="carts"': '1 0x9' }, b: { 'alarms_failing name="carts"': '_ 1x9' } },
    2,
    ['SkeinAlarmsFailing'],
  ],
  ...Object.entries({
    SkeinWorkWaiting: 'work_wait_seconds reason="state"',
    SkeinWorkFailing: 'work_failing reason="subscribers"',
    SkeinSavesFailing: 'saves_failing name="carts"',
    SkeinAlarmsFailing: 'alarms_failing name="carts"',
    SkeinMessagesParked: 'messages_parked name="carts"',
    SkeinEntitiesUnloadable: 'entities_unloadable name="carts"',
    SkeinHandlersHung: 'handler_hang_seconds handler="carts#pay"',
  }).flatMap(([alert, metric]) => {
    const node = { [metric]: '10+60x7 0x3' }
    return [
      [`${alert} on two nodes`, { a: node, b: node }, 7, [alert]],
      [`the end of ${alert}`, { a: node, b: node }, 9, []],
    ] as const
  }),
]

/** Every node is scraped by two jobs. */
function seriesOf(course: Course) {
  return Object.entries(course).flatMap(([node, metrics]) =>
    Object.entries(metrics).flatMap(([metric, values]) =>
      ['pods', 'services'].map((job) => {
        const [name, ...own] = metric.split(' ')
        const labels = ['skein_cluster="orders"', `skein_node="${node}"`, `job="${job}"`, ...own]
        return { series: `skein_${name}{${labels}}`, values }
      }),
    ),
  )
}

function promtool(flags: readonly string[], input = ''): void {
  const { status, stdout, stderr } = spawnSync('promtool', flags, {
    input,
    encoding: 'utf8',
    timeout: 50_000,
  })
  expect(status, `${stdout}${stderr}`).toBe(0)
}

function fileOf(content: unknown): string {
  const programs = new Programs()
  onTestFinished(() => programs.end())
  return programs.write('given.yaml', stringify(content))
}

/** With Grafana's variables filled in. */
function dashboardQueries(): string[] {
  const queries: string[] = []
  JSON.parse(readFileSync(DASHBOARD, 'utf8'), (key, value) => {
    if (key === 'expr') queries.push(value)
    return value
  })
  return queries.map((query) =>
    query.replaceAll('$cluster', 'orders').replaceAll('$node', '.+').replaceAll('$__rate_interval', '4m'),
  )
}

it('every alert fires in some case', () => {
  const { groups } = parse(readFileSync(ALERTS, 'utf8')) as { groups: { rules: { alert: string }[] }[] }
  const alerts = groups.flatMap(({ rules }) => rules.map(({ alert }) => alert))
  expect(new Set(CASES.flatMap(([, , , firing]) => firing))).toEqual(new Set(alerts))
})

describe.skipIf(!areInstalled('promtool'))('promtool', () => {
  it('takes the alerts, and every query of the dashboard', () => {
    const rules = dashboardQueries().map((expr, i) => ({ record: `query${i}`, expr }))
    promtool(['check', 'rules', ALERTS, fileOf({ groups: [{ name: 'dashboard', rules }] })])
  })

  it('finds no fault with the metrics of a node', async () => {
    const nodes = new Nodes('memory')
    onTestFinished(() => nodes.end())
    promtool(['check', 'metrics'], await collectCluster(await nodes.join()).registry.metrics())
  })

  it('sees each alert fire when it should, once, and no other', () => {
    const tests = CASES.map(([name, course, minutes, firing]) => ({
      name,
      interval: '1m',
      input_series: seriesOf(course),
      promql_expr_test: [
        {
          expr: `count by (alertname) (ALERTS{alertstate="firing"}) # ${name}`,
          eval_time: `${minutes}m`,
          exp_samples: firing.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
        },
      ],
    }))
    promtool(['test', 'rules', fileOf({ rule_files: [ALERTS], tests })])
  })

  it('names the missing voters in the quorum alert', () => {
    const alertname = 'SkeinQuorumMissing'
    const { rules } = parse(readFileSync(ALERTS, 'utf8')).groups[0]
    const { annotations } = rules.find(({ alert }: { alert: string }) => alert === alertname)
    const summary = 'Units, locks and elections of orders are blocked (voters), missing b:1'
    const alert = {
      exp_labels: { severity: 'critical', skein_cluster: 'orders', reason: 'voters' },
      exp_annotations: { ...annotations, summary },
    }
    const a = {
      'authority_waiting reason="voters"': '1x5',
      'authority_missing peer="b:1"': '1x5',
      'authority_missing peer="c:1"': '0x5',
    }
    const check = { eval_time: '3m', alertname, exp_alerts: [alert] }
    const tests = [{ interval: '1m', input_series: seriesOf({ a }), alert_rule_test: [check] }]
    promtool(['test', 'rules', fileOf({ rule_files: [ALERTS], tests })])
  })

  it('sees the sums of the dashboard count a node once', () => {
    const sums = dashboardQueries().filter((query) => query.startsWith('sum'))
    expect(sums.length).toBeGreaterThan(0)
    const tests = sums.map((query) => {
      const [, name, matchers] = /skein_(\w+)\{([^}]*)\}/.exec(query)!
      const metric = [name, ...(matchers!.match(/direction="\w+"/) ?? [])].join(' ')
      const ofOneJob = query.replace('{', '{job="pods", ')
      return {
        interval: '1m',
        input_series: seriesOf({ a: { [metric]: '0+1x5' } }),
        promql_expr_test: [
          {
            expr: `count((${query}) == (${ofOneJob}))`,
            eval_time: '5m',
            exp_samples: [{ labels: '{}', value: 1 }],
          },
        ],
      }
    })
    promtool(['test', 'rules', fileOf({ tests })])
  })
})
