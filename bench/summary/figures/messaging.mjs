// The sections on messaging.
import { install } from '../../lib/install.mjs'
import { figure, medians, range, table } from '../../lib/markdown.mjs'
import { closedTable, httpTable, openTable, ratioTable } from '../../messaging/service/tables.mjs'
import { streamsTable } from '../../messaging/streams/table.mjs'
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
  format([result]) {
    const names = ['skein', 'node:net', 'node:net, one write per turn', 'nats.js', 'grpc-js', 'undici']
    const titles = names.map((name) => name.replace('one write per turn', 'batched writes'))
    const rateOf = (name) =>
      figure(result.http.find((row) => row.name === name && row.connections === 128).perSecond.median)
    const summary = table(
      ['Throughput', ...titles],
      [['HTTP requests/s, 128 connections', ...names.map(rateOf)]],
    )
    return {
      text: httpTable(result),
      method: medians(result.rounds),
      files: [{ path: 'README.md', block: 'gateway', text: `\n\n${summary}\n\n` }],
    }
  },
}

export const workloads = {
  page,
  command: 'bench workloads --rounds 5 --turn-ms 200',
  smoke: '--only typed,tls --rounds 1',
  seconds: 210,
  needs: ['nats-server', 'openssl'],
  output: 'file',
  async format([result]) {
    // Its packages are installed only on first use.
    const { plot } = await import('../../messaging/workloads/plot.mjs')
    return {
      text: '![The message rate of skein relative to node:net and NATS, by message size and kind of call](../images/workloads.svg)',
      method: medians(result.rounds),
      files: [{ path: 'docs/images/workloads.svg', text: plot(result) }],
    }
  },
}

export const streams = {
  page,
  command: 'bench streams',
  smoke: '--rounds 1 --turn-ms 20',
  seconds: 70,
  output: 'file',
  format: ([result]) => ({ text: streamsTable(result), method: medians(result.rounds) }),
}

export const overload = {
  page,
  command: 'bench overload --seconds 5',
  smoke: '--only entity --loads 0.5,2 --seconds 2',
  seconds: 120,
  output: 'file',
  async format([result]) {
    install()
    const { plot } = await import('../../messaging/overload/plot.mjs')
    const recoveryMs = Math.max(...result.rows.map(({ recoveryMs = 0 }) => recoveryMs))
    return {
      text: `![Timely responses of handlers and an entity, by offered load](../images/overload.svg)\n\nWhen the load fell to half the capacity, responses took under 100 ms again within ${(recoveryMs / 1000).toFixed(1)} s.`,
      method: medians(1),
      files: [{ path: 'docs/images/overload.svg', text: plot(result) }],
    }
  },
}

export const rpc = {
  page,
  command: 'bench rpc --suites typed,polling --rounds 5 --turn-ms 250',
  smoke: '--rounds 1 --turn-ms 10',
  seconds: 100,
  needs: ['nats-server', 'taskset'],
  output: 'file',
  format([{ rows, rounds }]) {
    const cell = (name, inFlight, field) => {
      const row = rows.find((row) => row.name === name && row.inFlight === inFlight)
      return row ? range(row.spreads[field]) : ''
    }
    const roundTrip = (name) => cell(name, 1, 'p50')
    // The workloads cover headers.
    const stacks = rows
      .filter(({ name, inFlight }) => inFlight === 256 && !name.includes('header'))
      .map(({ name }) => [name, cell(name, 256, 'perSecond'), roundTrip(name)])
    const polling = ['TCP, two cores', 'Unix, two cores', 'TCP, one core'].map((name) => [
      name,
      roundTrip(name),
      roundTrip(`${name}, polling`),
    ])
    const tables = [
      table(['', 'Requests/s, 256 in flight', 'Round trip (p50), µs'], stacks),
      table(['Round trip (p50) on pinned cores, µs', 'Default', '`busyPollMicros: 200`'], polling),
    ]
    return { text: tables.join('\n\n'), method: medians(rounds) }
  },
}

const PEERS = {
  raw: 'C++',
  net: '`node:net`',
  skein: 'skein, TCP',
  'skein-tls': 'skein, TLS',
  'skein-unix': 'skein, Unix socket',
}

export const transport = {
  page,
  command: `bench transport --peers ${Object.keys(PEERS)} --kinds rtt,window,oneway --bytes 100 --pin same --rounds 3 --seconds 0.3`,
  smoke: '--rounds 1 --seconds 0.1 --warm 0',
  seconds: 130,
  needs: ['g++', 'openssl', 'taskset'],
  format([lines]) {
    const cell = (peer, kind, field, unit) => {
      const { min, max, [field]: median } = lines.find((line) => line.peer === peer && line.kind === kind)
      return range({ median: median / unit, min: min / unit, max: max / unit })
    }
    const rows = Object.entries(PEERS).map(([peer, title]) => [
      title,
      cell(peer, 'rtt', 'p50Us', 1),
      ...['window', 'oneway'].map((kind) => cell(peer, kind, 'msgsPerSecond', 1000)),
    ])
    const head = ['100 bytes', 'Round trip (p50), µs', 'Requests, thousands/s', 'One way, thousands/s']
    return { text: table(head, rows), method: medians(lines[0].rounds) }
  },
}

export const rolling = {
  page,
  command: 'bench rolling --plain',
  smoke: '--rate 50 --stacks native --security plain --scenarios replace',
  seconds: 300,
  needs: ['openssl', 'ip', 'nft', 'dnsmasq'],
  format: ([results]) => ({ text: plainTable(results), method: medians(1) }),
}

const FRAMEWORK_ROUNDS = 3

export const frameworks = {
  page,
  command: `bench frameworks --speed-only --rounds ${FRAMEWORK_ROUNDS} --turn-ms 300`,
  smoke: '--turn-ms 50',
  seconds: 100,
  needs: ['redis-server', 'nats-server'],
  output: 'text',
  format: ([text]) => ({
    text: text.match(/^\|.*(\n\|.*)+/gm).join('\n\n'),
    method: medians(FRAMEWORK_ROUNDS),
  }),
}
