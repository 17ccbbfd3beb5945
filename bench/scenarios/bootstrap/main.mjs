// Bootstraps clusters by discovery, with one process and one loopback address per node. Reports whether one
// cluster formed, how fast, and with how many sockets.
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { Agents } from './agents.mjs'

const STABLE_MARGIN_MS = 5000
/** How long discovery hides the two halves from each other. */
const APART_MS = 30_000
/** Extra wait beyond the target, to distinguish a slow formation from a failed one. */
const GRACE_MS = 240_000

const CASES = {
  unformed: { present: 18, listed: 20, required: 20, intervalMs: 1000 },
  '1s': { present: 22, listed: 22, required: 20, intervalMs: 1000 },
  '5s': { present: 22, listed: 22, required: 20, intervalMs: 5000 },
  '10s': { present: 22, listed: 22, required: 20, intervalMs: 10_000 },
  halves: { present: 22, listed: 22, required: 12, intervalMs: 1000, isApart: true },
  many: { present: 100, listed: 100, required: 51, intervalMs: 1000 },
}

const HELP = `usage: npm run bench -- bootstrap [options]

  --cases <list>    comma-separated, of ${Object.keys(CASES).join(', ')} (default: all)
  --runs <n>        of each case that forms a cluster (default: 1, and 20 of many)
  --hold <seconds>  how long to observe nodes that must not form a cluster (default: 120)
  --json            one JSON object per line

${CASES.many.present} processes take 6 GiB and, on two cores, a minute for each run: all cases take 25 minutes there.
`
const flags = readFlags(
  process.argv.slice(2),
  {
    cases: { type: 'string', default: Object.keys(CASES).join() },
    runs: { type: 'string' },
    hold: { type: 'string', default: '120' },
    json: { type: 'boolean', default: false },
  },
  HELP,
)
const names = list('cases', flags.cases, Object.keys(CASES))
const holdMs = 1000 * number('hold', flags.hold, 5, 3600)
const runsOf = (name) =>
  name === 'unformed' ? 1 : number('runs', flags.runs ?? (name === 'many' ? 20 : 1), 1, 1000, true)

/** Each run uses a new subnet, so that the previous run's TIME_WAIT sockets are not counted. */
let net = process.pid % 250
const folder = mkdtempSync(join(tmpdir(), 'skein-bootstrap-'))
process.on('exit', () => rmSync(folder, { recursive: true }))
if (!flags.json) process.stdout.write(`${machineText(describeMachine())}\n`)
for (const name of names)
  for (let run = 1; run <= runsOf(name); run += 1) {
    const result = await measure(CASES[name])
    process.stdout.write(`${flags.json ? JSON.stringify(result) : lineOf(result)}\n`)
    if (!result.met) process.exitCode = 1
  }

async function measure({ present, listed, required, intervalMs, isApart = false }) {
  net = (net % 250) + 1
  const points = Array.from({ length: listed }, (_, node) => `127.0.${net}.${node + 1}:7626`)
  const half = isApart ? present / 2 : present
  const files = [join(folder, 'first'), join(folder, 'second')]
  write(files[0], points.slice(0, isApart ? half : listed))
  write(files[1], points.slice(half))
  const agents = new Agents(
    net,
    points.slice(0, present).map((point, node) => ({
      host: point.split(':')[0],
      file: files[node < half ? 0 : 1],
      requiredContactPoints: required,
      probeIntervalMs: intervalMs,
      stableMarginMs: STABLE_MARGIN_MS,
    })),
  )
  const shouldForm = present >= required
  // One HTTP connection each way. Founding adds a link, and a closed socket if both ends dialled at once.
  const socketsMax = shouldForm ? 4 : 2
  const limitMs = STABLE_MARGIN_MS + 2 * intervalMs
  try {
    let sinceMs = await agents.listening()
    let foundedApart = 0
    if (isApart) {
      await agents.watch(APART_MS)
      foundedApart = agents.founders
      sinceMs = Date.now()
      for (const file of files) write(file, points)
    }
    if (shouldForm) await agents.watch(limitMs + GRACE_MS, () => agents.isWhole)
    else {
      await agents.watch(holdMs / 2)
      agents.beginHalf()
      await agents.watch(holdMs / 2)
    }
    // Keep sampling, to include the sockets that were closed during formation.
    if (shouldForm) await agents.watch(3000)
    const formMs = agents.isWhole ? agents.wholeAtMs - sinceMs : null
    const figures = agents.figures()
    const { founders } = agents
    return {
      case: `${present}of${listed}@${intervalMs / 1000}s${isApart ? ' in halves' : ''}`,
      shouldForm,
      formed: formMs !== null,
      formMs,
      foundMs: agents.founders > 0 ? agents.foundedAtMs - sinceMs : null,
      ...figures,
      founders,
      foundedApart,
      met:
        founders === (shouldForm ? 1 : 0) &&
        foundedApart === 0 &&
        (formMs !== null) === shouldForm &&
        // 100 processes overload a small machine, so the time and per-peer socket targets do not apply.
        (present > 22 ||
          ((formMs === null || formMs <= limitMs) && figures.socketsPerPeerMax <= socketsMax)) &&
        figures.oldestToYoungest <= 2,
    }
  } finally {
    await agents.end()
  }
}

/** Replaces the file atomically. */
function write(file, points) {
  writeFileSync(`${file}.new`, `${points.join('\n')}\n`)
  renameSync(`${file}.new`, file)
}

function lineOf(result) {
  const { formMs, socketsPerPeerMax, timeWaitMax, oldestToYoungest, socketsMax, socketsMaxLate } = result
  const form = formMs === null ? `no cluster` : `one cluster after ${(formMs / 1000).toFixed(1)} s`
  const growth = formMs === null ? `, ${socketsMaxLate} in the second half of the time` : ''
  return `${result.met ? 'met    ' : 'not met'} ${result.case.padEnd(20)} ${form}; sockets: ${socketsMax} a node at most${growth}, ${socketsPerPeerMax} to one peer, ${timeWaitMax} in TIME_WAIT, oldest to youngest ${oldestToYoungest} in the end`
}
