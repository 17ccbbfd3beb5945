// The sections on messaging.
import { medians } from '../../lib/markdown.mjs'
import { closedTable, httpTable, openTable, ratioTable } from '../../messaging/service/tables.mjs'
import { plainTable } from '../../scenarios/rolling/plain/table.mjs'

const page = 'docs/reference/performance.md'

const README_RATES = [50, 1000, 10_000]

export const service = {
  page,
  command: 'bench service',
  smoke: '--rounds 1 --turn-ms 25',
  seconds: 340,
  needs: ['nats-server', 'openssl'],
  output: 'file',
  async format([result]) {
    const { plot } = await import('../../messaging/service/plot.mjs')
    const summary = openTable(result, README_RATES)
    return {
      text: `![The p50 and p99 latency of skein, node:net, NATS, gRPC and HTTP, by offered rate](../images/service.svg)\n\n${ratioTable(result, README_RATES)}\n\n${closedTable(result)}`,
      method: `${medians(result.rounds)} Starts of new processes: ${result.closed[0].medians.length}.`,
      files: [
        { path: 'docs/images/service.svg', text: plot(result) },
        { path: 'README.md', block: 'service', text: `\n\n${summary}\n\n` },
      ],
    }
  },
}

export const gateway = {
  page,
  command: 'bench service --suites http --rounds 5',
  smoke: '--rounds 1 --turn-ms 25',
  seconds: 135,
  needs: ['nats-server', 'openssl', 'wrk'],
  output: 'file',
  format: ([result]) => ({ text: httpTable(result), method: medians(result.rounds) }),
}

export const rolling = {
  page,
  command: 'bench rolling --plain',
  smoke: '--rate 50 --stacks native --security plain --scenarios replace',
  seconds: 300,
  needs: ['openssl', 'ip', 'nft', 'dnsmasq'],
  format: ([results]) => ({ text: plainTable(results), method: medians(1) }),
}
