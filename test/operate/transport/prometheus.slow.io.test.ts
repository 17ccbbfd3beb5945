/**
 * A real Prometheus scrapes the three processes of the shop example. The alerts wait 2 s instead of their
 * minutes, unless `SKEIN_REAL_ALERTS=1` is set.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createTransport, message } from '../../../src/node/index.js'
import { areInstalled, Programs } from '../../e2e/kubernetes/programs.js'
import { ROOT } from '../../repo/source/tree.js'
import { reservePorts } from '../../support/ports.js'

const pathOf = (path: string) => join(ROOT, path)

const PARTS = ['catalog', 'stock', 'gateway']
const TYPES = ['catalog.price', 'shop.buy', 'stock.reserve']

function startPrometheus(programs: Programs, address: string, targets: readonly string[]): void {
  const rules = readFileSync(pathOf('docs/operating/alerts.yaml'), 'utf8')
  const applied = process.env['SKEIN_REAL_ALERTS'] === '1' ? rules : rules.replace(/for: \d+m/g, 'for: 2s')
  const config = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: [programs.write('alerts.yaml', applied)],
    scrape_configs: [{ job_name: 'shop', static_configs: [{ targets }] }],
  }
  programs.start('prometheus', [
    `--config.file=${programs.write('prometheus.yaml', JSON.stringify(config))}`,
    `--storage.tsdb.path=${programs.folder}/data`,
    `--web.listen-address=${address}`,
  ])
}

it.skipIf(!areInstalled('prometheus'))(
  'shows the rate, latency and errors by topic, and alerts when a handler keeps throwing',
  { timeout: 300_000 },
  async () => {
    execFileSync(process.execPath, [pathOf('scripts/dev/run-example.mjs'), 'shop'])
    const programs = new Programs()
    onTestFinished(() => programs.end())
    const addresses = (await reservePorts(7)).map((port) => `127.0.0.1:${port}`)
    const [catalog, stock, gateway] = addresses as [string, string, string]
    const [targets, prometheus] = [addresses.slice(3, 6), addresses[6]!]
    const shop = [
      `CATALOG=${catalog}`,
      `STOCK=${stock}`,
      process.execPath,
      pathOf('dist/examples/shop/shop.js'),
    ]
    const [, stockProcess] = PARTS.map((part, at) =>
      programs.start('env', [`LISTEN=${addresses[at]}`, `MANAGEMENT=${targets[at]}`, ...shop, part]),
    )
    startPrometheus(programs, prometheus, targets)

    const caller = await createTransport()
    const headers = { authorization: 'Bearer anna-token' }
    const buy = () => caller.request(gateway, message('shop.buy'), { sku: 'pear', count: 1 }, { headers })
    const traffic = setInterval(() => buy().catch(() => {}), 50)
    onTestFinished(() => {
      clearInterval(traffic)
      return caller.close()
    })
    const expectTypes = (query: string, types: readonly string[], timeoutMs?: number) =>
      programs.until(async () => {
        const response = await fetch(`http://${prometheus}/api/v1/query?query=${encodeURIComponent(query)}`)
        const { data } = (await response.json()) as { data: { result: { metric: { type: string } }[] } }
        expect(data.result.map(({ metric }) => metric.type).sort(), query).toEqual(types)
      }, timeoutMs)
    const rateOf = (metric: string, by = 'type') => `sum by (${by}) (rate(${metric}{direction="in"}[1m]))`

    await expectTypes(`${rateOf('skein_call_duration_seconds_count')} > 0`, TYPES)
    await expectTypes(
      `histogram_quantile(0.99, ${rateOf('skein_call_duration_seconds_bucket', 'type, le')}) > 0`,
      TYPES,
    )
    await expectTypes(rateOf('skein_call_errors_total'), TYPES)

    // Without the stock service, the gateway's handler throws for every call.
    stockProcess!.kill('SIGKILL')
    await expectTypes(`${rateOf('skein_call_errors_total')} > 0`, ['shop.buy'])
    await expectTypes('ALERTS{alertname="SkeinHandlerFailing", alertstate="firing"}', ['shop.buy'], 200_000)
  },
)
