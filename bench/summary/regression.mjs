// Checks for a performance regression against another checkout, in interleaved rounds. Messaging is compared
// by its ratio to node:net, which cancels out machine load. Exits with 1 if a figure is worse by more than
// --worse and the ranges do not overlap.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { number, readFlags, usageError } from '../lib/flags.mjs'
import { median } from '../lib/statistics.mjs'

const HELP = `usage: npm run bench -- regression --with <checkout> [options]

  --with <checkout>  a built checkout; for messages, with its benchmarks installed (npm ci --prefix bench --ignore-scripts)
  --of <what>        messages, or cluster: 300 nodes form, idle, and lose five (default: messages)
  --rounds <n>       of both, interleaved (default: 5)
  --worse <share>    the slowdown that counts as a regression (default: 0.1)
  --json             one JSON object per figure
`
const ofSkein = (kind, field) => (rows) =>
  rows.find((row) => row.peer === 'skein' && row.kind === kind)[field]
const ofScenario = (name, field) => (rows) => rows.find((row) => row.scenario?.startsWith(name))[field]

const SUBJECTS = {
  messages: {
    words:
      'bench/messaging/transport/main.mjs --peers net,skein --kinds rtt,window,oneway --bytes 100 --pin same --rounds 1',
    unit: 'times net',
    figures: [
      { what: 'round trip, time', read: ofSkein('rtt', 'ratioNet'), isCost: true },
      { what: 'requests, 1,000 in flight, per second', read: ofSkein('window', 'ratioNet'), isCost: false },
      { what: 'one way, per second', read: ofSkein('oneway', 'ratioNet'), isCost: false },
      { what: 'one way, CPU time', read: ofSkein('oneway', 'ratioNetCpu'), isCost: true },
    ],
  },
  cluster: {
    words: 'dist/cli/main.js load --nodes 300 --scenario form,quiet:8s,crash:5',
    unit: 'here',
    figures: [
      { what: 'formed, ms', read: ofScenario('form', 'lastMs') },
      { what: 'five crashes detected by all, ms', read: ofScenario('crash', 'lastMs') },
      { what: 'a quiet node, CPU ms per second', read: ofScenario('quiet', 'cpuMsPerNodeSecond') },
      { what: 'a quiet node, bytes per second', read: ofScenario('quiet', 'bytesPerNodeSecond') },
      { what: 'a quiet node, KiB of memory', read: ofScenario('quiet', 'rssKiBPerNode') },
      { what: 'the whole run, CPU s', read: (rows) => rows.at(-1).cpuSeconds },
    ].map((figure) => ({ ...figure, isCost: true })),
  },
}

const flags = readFlags(
  process.argv.slice(2),
  {
    with: { type: 'string', default: '' },
    of: { type: 'string', default: 'messages' },
    rounds: { type: 'string', default: '5' },
    worse: { type: 'string', default: '0.1' },
    json: { type: 'boolean', default: false },
  },
  HELP,
)
const rounds = number('rounds', flags.rounds, 1, 100, true)
const worse = number('worse', flags.worse, 0, 10)
if (!Object.hasOwn(SUBJECTS, flags.of)) usageError(`--of is messages or cluster, not ${flags.of}`)
const subject = SUBJECTS[flags.of]
const checkouts = { here: fileURLToPath(new URL('../..', import.meta.url)), there: resolve(flags.with) }
if (flags.with === '') usageError('--with is missing: name the checkout to compare this one with')
for (const checkout of Object.values(checkouts))
  if (!existsSync(join(checkout, 'dist/entries/index.js')))
    usageError(`${checkout} is not built: run npm run build there`)

const taken = { here: [], there: [] }
for (let round = 1; round <= rounds; round += 1) {
  // Alternate the order: the second run inherits the TIME_WAIT sockets of the first.
  for (const side of round % 2 === 1 ? ['here', 'there'] : ['there', 'here'])
    taken[side].push(measure(checkouts[side]))
  process.stderr.write(`bench: round ${round} of ${rounds}\n`)
}
let isWorse = false
for (const { what, read, isCost } of subject.figures) {
  const [now, then] = ['here', 'there'].map((side) => valuesOf(side, what, read))
  const change = median(now) / median(then)
  const isApart = isCost ? now[0] > then.at(-1) : now.at(-1) < then[0]
  const isBad = isApart && (isCost ? change > 1 + worse : change < 1 - worse)
  isWorse ||= isBad
  const figure = { what, here: median(now), there: median(then), change, isWorse: isBad }
  process.stdout.write(flags.json ? `${JSON.stringify(figure)}\n` : lineOf(figure, now, then))
}
process.exit(isWorse ? 1 : 0)

/**
 * Returns the checkout's result rows, followed by the CPU time of its process tree from the shell's `times`.
 */
function measure(checkout) {
  const words = ['-c', '"$@" && times', 'sh', process.execPath, ...subject.words.split(' '), '--json']
  const { status, stdout, stderr } = spawnSync('sh', words, { cwd: checkout, encoding: 'utf8' })
  if (status !== 0)
    usageError(`the benchmark of ${checkout} ended with ${status}; nothing was compared\n${stderr}`)
  const lines = stdout.trim().split('\n')
  const times = [...lines.at(-1).matchAll(/(\d+)m([\d.]+)s/g)]
  const cpuSeconds = times.reduce((sum, [, minutes, seconds]) => sum + 60 * minutes + Number(seconds), 0)
  return [...lines.slice(0, -2).map((line) => JSON.parse(line)), { cpuSeconds }]
}

/** Returns the sorted values. A run that did not converge has none. */
function valuesOf(side, what, read) {
  const values = taken[side].map(read).filter(Number.isFinite)
  if (values.length === 0)
    usageError(`no run of ${checkouts[side]} has a figure for "${what}"; nothing more is compared`)
  if (values.length < rounds)
    process.stderr.write(
      `bench: ${rounds - values.length} of ${rounds} runs ${side} have no figure for "${what}"\n`,
    )
  return values.sort((a, b) => a - b)
}

function lineOf({ what, change, isWorse }, now, then) {
  const verdict = `${change.toFixed(2)} times${isWorse ? '  WORSE' : ''}`
  return `${what.padEnd(38)}${spreadOf(now)} ${subject.unit}, ${spreadOf(then)} there: ${verdict}\n`
}

function spreadOf(sorted) {
  const short = (value) => Number(value.toPrecision(3))
  return `${short(median(sorted))} (${short(sorted[0])} to ${short(sorted.at(-1))})`
}
