/** The metrics of a node that has not joined yet. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { staticDiscovery } from '../../../src/discovery/index.js'
import { type JoinOptions, joinCluster, keepMajority } from '../../../src/node/index.js'
import { areInstalled, Programs } from '../../e2e/kubernetes/programs.js'
import { reservePorts } from '../../support/ports.js'
import { figure, scrape } from './scrape.js'

const WAIT = { timeout: 50_000, interval: 100 }

/** Begins a node that waits for another one, which `other` starts. */
async function waiting(by: 'seeds' | 'bootstrap') {
  const [own, others, seed] = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`) as [
    string,
    string,
    string,
  ]
  const given = new AbortController()
  const start = (options: Partial<JoinOptions>) => {
    const common = { name: 'orders', listen: '127.0.0.1:0', downing: keepMajority(), signal: given.signal }
    const joining = joinCluster({ ...common, ...options }).catch(() => undefined)
    onTestFinished(async () => {
      given.abort()
      await (await joining)?.close()
    })
    return joining
  }
  const bootstrap = { discovery: staticDiscovery([others]), requiredContactPoints: 2, probeIntervalMs: 100 }
  void start({
    management: { listen: own },
    ...(by === 'seeds' ? { seeds: [seed], joinTimeoutMs: 120_000 } : { bootstrap }),
  })
  await vi.waitFor(() => fetch(`http://${own}/health/alive`), WAIT)
  return { target: own, other: () => start({ listen: seed, management: { listen: others } }) }
}

it.each(['seeds', 'bootstrap'] as const)(
  'a node that waits for its %s has metrics, which follow it into the cluster',
  async (by) => {
    const { target, other } = await waiting(by)
    const figures = async () => {
      const response = await fetch(`http://${target}/metrics`)
      expect([response.status, response.headers.get('content-type')]).toEqual([
        200,
        'text/plain; version=0.0.4; charset=utf-8',
      ])
      const samples = await scrape({ metrics: () => response.text() })
      const of = (name: string) => figure(samples, `skein_${name}`, { skein_cluster: 'orders' })
      return {
        inCluster: of('in_cluster'),
        ready: of('ready'),
        leads: of('is_leader'),
        joinedIn: of('join_duration_seconds'),
      }
    }
    expect(await figures()).toEqual({ inCluster: 0, ready: 0, leads: 0, joinedIn: undefined })
    await other()
    await vi.waitFor(
      async () =>
        expect(await figures()).toMatchObject({ inCluster: 1, ready: 1, joinedIn: expect.any(Number) }),
      WAIT,
    )
  },
)

describe.skipIf(!areInstalled('prometheus'))('a real Prometheus', () => {
  it('scrapes a node that waits', async () => {
    const { target } = await waiting('bootstrap')
    const programs = new Programs()
    onTestFinished(() => programs.end())
    const job = { job_name: 'skein', scrape_interval: '1s', static_configs: [{ targets: [target] }] }
    const address = `127.0.0.1:${(await reservePorts(1))[0]}`
    programs.start('prometheus', [
      `--config.file=${programs.write('prometheus.yaml', JSON.stringify({ scrape_configs: [job] }))}`,
      `--storage.tsdb.path=${programs.folder}/data`,
      `--web.listen-address=${address}`,
    ])
    await programs.until(async () => {
      const answer = await fetch(`http://${address}/api/v1/query?query=skein_in_cluster`)
      const result = [
        { metric: { skein_cluster: 'orders', instance: target }, value: [expect.any(Number), '0'] },
      ]
      expect(await answer.json()).toMatchObject({ data: { result } })
    })
  })
})
