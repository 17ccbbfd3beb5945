// The headline measurements. A part's `run` returns one sample, or undefined on failure. Its `rows`
// summarizes all samples.
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { spread } from '../../lib/statistics.mjs'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const CLI = 'dist/cli/main.js'
/** A part that takes longer has hung. */
const TIMEOUT_MS = 900_000

const TRANSPORT = ['--peers', 'raw,net,skein', '--pin', 'same', '--rounds', '1', '--json']

const DEMO = [
  ['all are up, from the start of the last process', (s) => s.formMs],
  ['a killed process is unreachable for all others', (s) => s.detectKillMs],
  ['it is a member again after its restart', (s) => s.rejoinMs],
  ['a paused process is unreachable for all others', (s) => s.pauseDetectMs],
  ['it is reachable for all after it resumes', (s) => s.pauseHealMs],
  ['a member that leaves is removed everywhere', (s) => s.leaveMs],
]

const MESSAGES = [
  ['round trip, p50', 'rtt', 100, 'p50Us', 'us'],
  ['requests, 1,000 in flight', 'window', 100, 'msgsPerSecond', '/s'],
  ['one way', 'oneway', 100, 'msgsPerSecond', '/s'],
  ['requests of 64 KiB, 64 in flight', 'window', 65_536, 'msgsPerSecond', '/s'],
]

export const PARTS = {
  demo: {
    title: () => '**Five processes** (`npm start`)',
    run: () => linesOf([CLI, 'demo', '--json'])?.find(({ step }) => step === 'summary'),
    rows: (samples) => DEMO.map(([what, of]) => ({ what, unit: 'ms', ...spreadOf(samples.map(of)) })),
  },
  messages: {
    title: () =>
      '**Messages**, both ends on one core, compared with a tuned `node:net` protocol and with C++ (`npm run bench -- transport --pin same --peers raw,net,skein`)',
    columns: ['vs. net', 'vs. raw'],
    run: () => {
      const small = linesOf([
        'bench/messaging/transport/main.mjs',
        ...TRANSPORT,
        '--kinds',
        'rtt,window,oneway',
        '--bytes',
        '100',
      ])
      const large = linesOf([
        'bench/messaging/transport/main.mjs',
        ...TRANSPORT,
        '--kinds',
        'window',
        '--bytes',
        '65536',
      ])
      return small && large && [...small, ...large].filter(({ peer }) => peer === 'skein')
    },
    rows: (samples) =>
      MESSAGES.map(([what, kind, bytes, field, unit]) => {
        const rows = samples.map((sample) => sample.find((row) => row.kind === kind && row.bytes === bytes))
        const ratios = ['ratioNet', 'ratioRaw'].map((ratio) => spreadOf(rows.map((row) => row[ratio])).median)
        return { what, unit, ...spreadOf(rows.map((row) => row[field])), ratios }
      }),
  },
  load: {
    title: ({ nodes }) =>
      `**${nodes.toLocaleString('en')} nodes**, until all views agree (\`npx skein load --nodes ${nodes} --scenario form,add:20,crash:10\`)`,
    run: ({ nodes }) =>
      linesOf([CLI, 'load', '--nodes', `${nodes}`, '--scenario', 'form,add:20,crash:10', '--json'])?.filter(
        ({ scenario }) => scenario !== undefined,
      ),
    rows: (samples) =>
      [
        ['formed', 'form'],
        ['20 added', 'add'],
        ['10 killed', 'crash'],
      ].map(([what, name]) => ({
        what,
        unit: 'ms',
        ...spreadOf(samples.map((sample) => sample.find(({ scenario }) => scenario.startsWith(name)).lastMs)),
      })),
  },
}

/** Runs a program and parses its JSON lines. Returns undefined if it fails. */
function linesOf(words) {
  const { status, stdout, stderr } = spawnSync(process.execPath, words, {
    cwd: ROOT,
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
    maxBuffer: 2 ** 28,
  })
  if (status === 0)
    return stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
  process.stderr.write(`bench: node ${words.join(' ')} ended with ${status}\n${stderr.slice(-2000)}\n`)
  return undefined
}

/** If a round has no figure, for example because the cluster never formed, the maximum is null. */
export function spreadOf(values) {
  const measured = values.filter((value) => typeof value === 'number')
  return { ...spread(measured), ...(measured.length < values.length && { max: null }) }
}
