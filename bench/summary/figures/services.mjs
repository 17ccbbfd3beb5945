// The sections on locks and saves.
import { figure, medians, range, table } from '../../lib/markdown.mjs'
import { spread } from '../../lib/statistics.mjs'

const BESIDE_REDIS = { page: 'docs/reference/performance.md', needs: ['redis-server'] }

export const locks = {
  ...BESIDE_REDIS,
  command: 'bench locks --speed-only',
  smoke: '--rounds 1 --turn-ms 50',
  seconds: 35,
  format: ([lines]) => ({
    text: table(
      ['', 'skein', 'Redis'],
      lines.map(({ title, skein, redis }) => [title, range(skein), range(redis)]),
    ),
    method: medians(lines[0].rounds),
  }),
}

export const saves = {
  ...BESIDE_REDIS,
  command: 'bench saves --entities 1000,100000 --rounds 3 --seconds 5',
  smoke: '--entities 100 --seconds 0.1',
  seconds: 95,
  showsFailures: true,
  format([lines]) {
    if (lines.at(-1).case !== 'plain Redis' || lines.some(({ storageFault }) => storageFault > 0))
      throw new Error('the run ended early or had a storage fault: see bench/results/figures')
    const names = [...new Set(lines.filter((line) => 'saves' in line).map((line) => line.case))]
    const columns = names.map((name) => lines.filter((line) => line.case === name))
    const row = (title, field, cellOf) => [
      title,
      ...columns.map((all) => (field in all[0] ? cellOf(all.map((line) => line[field])) : '')),
    ]
    const typical = (values) => range(spread(values))
    const peak = (values) => figure(Math.max(...values))
    const rows = [
      row('Saves/s', 'perSecond', typical),
      row('p50, ms', 'p50Ms', typical),
      row('p99, ms', 'p99Ms', typical),
      row('Written per save to all disks, B', 'diskBytesPerSave', typical),
      row('Peak memory of a node, MiB', 'peakMiB', peak),
      row('Longest event loop lag, ms', 'lagMs', peak),
      row('`stalled` events', 'stalled', peak),
    ]
    const head = names.map((name) => name.replace(/^\d+/, (count) => figure(Number(count))))
    return { text: table(['', ...head], rows), method: medians(columns[0].length, 'consecutive periods') }
  },
}
