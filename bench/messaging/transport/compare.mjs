// Compares skein with other transports, using two processes per peer and interleaved rounds.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { install } from '../../lib/install.mjs'
import { pinProblem } from '../../lib/line-process.mjs'
import { describeMachine } from '../../lib/machine.mjs'
import { median, rounded } from '../../lib/statistics.mjs'
import { renderTargets } from '../../lib/target.mjs'
import { readOptions } from './options.mjs'
import { IDLE_PEERS, tryPeer } from './peers/index.mjs'
import { runCell, runIdle } from './run.mjs'
import { PRIMARY, rowsOf, Samples } from './samples.mjs'
import { suiteTargets } from './suites.mjs'
import { renderRows, showFigure } from './table.mjs'
import { targetsOf } from './targets.mjs'

/** Messages in flight by size; about 4 MiB of them for a size that is not listed. */
const IN_FLIGHT = new Map([
  [100, 1000],
  [1024, 1000],
  [65_536, 64],
  [1_048_576, 8],
])
/**
 * A mode this many times worse than its peer's best is dropped. CPU placement alone can cost a factor of 2.
 */
const MODE_KEPT_WITHIN = 2.5
/** The modes per peer that a suite keeps after its first round. */
const SUITE_MODES_MAX = 2
/** Memory measurements are slow and vary little. */
const IDLE_ROUNDS_MAX = 2

const options = readOptions(process.argv.slice(2))
const { suite } = options
// The suites need only ws, which skein already depends on.
if (suite === undefined) install()
const problem = pinProblem(options.pin)
if (problem !== undefined) note(problem)
const { peers, skipped } = await loadPeers()
const cells =
  suite?.cells ??
  options.kinds.flatMap((kind) =>
    kind === 'idle' ? [{ kind, bytes: 0 }] : options.bytes.map((bytes) => ({ kind, bytes })),
  )
const samples = new Samples()
const failures = []
for (let round = 1; round <= options.rounds; round += 1) {
  for (const cell of cells) await measureCell(cell, round)
}
await report()

async function loadPeers() {
  const peers = []
  const skipped = []
  for (const name of options.peers) {
    const { peer, reason } = await tryPeer(name)
    if (peer !== undefined) peers.push(peer)
    else {
      skipped.push({ peer: name, reason })
      note(`${name} is left out: ${reason}`)
    }
  }
  return { peers, skipped }
}

async function measureCell({ kind, bytes }, round) {
  if (kind === 'idle' && round > IDLE_ROUNDS_MAX) return
  for (const peer of peers) {
    if (kind === 'idle' && !IDLE_PEERS.includes(peer.name)) continue
    for (const mode of modesToMeasure(kind, bytes, peer, round)) {
      await measure({ kind, bytes, round, peer: peer.name, mode })
    }
  }
}

function modesToMeasure(kind, bytes, peer, round) {
  const able = peer.modesOf?.(kind) ?? peer.modes
  if (round === 1) return able
  const near = samples
    .ranked(kind, bytes, peer)
    .filter(({ worse }) => worse <= MODE_KEPT_WITHIN)
    .slice(0, suite === undefined ? undefined : SUITE_MODES_MAX)
  return able.filter((mode) => near.some((kept) => kept.mode === mode))
}

async function measure(run) {
  const { kind, bytes, round, peer, mode } = run
  const label = `round ${round}/${options.rounds}  ${kind}${bytes > 0 ? ` ${bytes} B` : ''}  ${peer} ${mode}`
  const inFlight = IN_FLIGHT.get(bytes) ?? Math.min(1000, Math.max(8, Math.floor(4_194_304 / bytes)))
  try {
    const sample =
      kind === 'idle'
        ? await runIdle({ ...options, ...run })
        : await runCell({ ...options, ...run, inFlight })
    samples.add(run, sample)
    progress(`${label}  ${showFigure(PRIMARY[kind].field, sample[PRIMARY[kind].field])}`)
  } catch (error) {
    failures.push({ ...run, reason: error.message })
    note(`${label} failed: ${error.message}`)
  }
}

async function report() {
  const rows = rowsOf(samples, cells, peers)
  const bars =
    suite === undefined ? targetsOf(samples, rows, peers, options.pin) : suiteTargets(suite, samples, peers)
  const machine = describeMachine()
  const outDir = resolve(options.out)
  mkdirSync(outDir, { recursive: true })
  const { rounds, seconds, warmSeconds, pin } = options
  const record = {
    machine,
    options: { rounds, seconds, warmSeconds, pin },
    rows,
    modes: modesOf(),
    bars,
    skipped,
    failures,
  }
  const stem = join(outDir, `${options.suiteName ?? 'transport'}-${pin}`)
  writeFileSync(`${stem}.json`, `${JSON.stringify(record, null, 1)}\n`)
  const svg = suite === undefined ? (await import('./plot.mjs')).plotRows(rows, machine, options) : undefined
  if (svg !== undefined) writeFileSync(`${stem}.svg`, svg)
  progress('')
  if (options.json) {
    for (const row of rows) process.stdout.write(`${JSON.stringify(row)}\n`)
  } else {
    process.stdout.write(renderRows(rows, machine, options) + renderTargets(bars))
    process.stdout.write(`\nresults: ${stem}.json${svg === undefined ? '' : `, ${stem}.svg`}\n`)
  }
  if (failures.length > 0) process.exitCode = 1
}

/** The median of every measured mode, including those that were not the best. */
function modesOf() {
  return cells.flatMap(({ kind, bytes }) =>
    peers.flatMap((peer) =>
      peer.modes.flatMap((mode) => {
        const values = [...samples.of(kind, bytes, peer.name, mode).values()]
        if (values.length === 0) return []
        return [
          { peer: peer.name, mode, kind, bytes, rounds: values.length, median: rounded(median(values)) },
        ]
      }),
    ),
  )
}

/** Overwrites the progress line. Prints nothing without a terminal. */
function progress(text) {
  if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${text}`)
}

function note(text) {
  progress('')
  process.stderr.write(`bench: ${text}\n`)
}
