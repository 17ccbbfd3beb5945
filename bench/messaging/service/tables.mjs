// Formats the results as Markdown.
import { figure, range, table } from '../../lib/markdown.mjs'

const PACES = {
  firstCalls: 'First 20 calls',
  cold: 'Next calls, 1 ms apart',
  backToBack: 'Warm, back to back',
  everyMs: 'Warm, 1 ms apart',
  every20Ms: 'Warm, 20 ms apart',
}

export const distinct = (rows, field) => [...new Set(rows.map((row) => row[field]))]

export function closedTable({ closed }) {
  const names = distinct(closed, 'name')
  const cells = (pace, format) =>
    names.map((name) => {
      const row = closed.find((row) => row.name === name && row.pace === pace)
      return row ? format(row) : ''
    })
  const medians = ({ p50, p99, cpu }) =>
    [p50, p99, cpu].map(({ median }) => figure(Math.round(median))).join(' / ')
  return table(
    ['One call at a time: p50 / p99 / CPU time, µs', ...names],
    [
      ['First call: latency and range', ...cells('firstCalls', ({ first }) => range(first))],
      ...Object.entries(PACES).map(([pace, title]) => [title, ...cells(pace, medians)]),
    ],
  )
}

export function httpTable({ http }) {
  const head = distinct(http, 'connections').flatMap((count) => [
    `Requests/s, ${count} connections`,
    'CPU time, µs',
  ])
  const cells = (name) =>
    http
      .filter((row) => row.name === name)
      .flatMap(({ perSecond, cpu }) => [range(perSecond), figure(cpu.median)])
  return table(
    ['', ...head],
    distinct(http, 'name').map((name) => [name, ...cells(name)]),
  )
}

export function openTable({ open }, names = distinct(open, 'name'), rates = distinct(open, 'rate')) {
  const cell = (name, rate) => {
    const row = open.find((row) => row.name === name && row.rate === rate && !row.isSaturated)
    return row
      ? [row.p50, row.p99].map((micros) => Number((micros / 1000).toPrecision(2))).join(' / ')
      : 'saturated'
  }
  const rows = rates.map((rate) => [`${figure(rate)} calls/s`, ...names.map((name) => cell(name, rate))])
  return table(['Latency: p50 / p99, ms', ...names], rows)
}
