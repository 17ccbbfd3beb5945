/**
 * Real processes with the real store, under steady traffic and occasional kills. The state stays the same size, so
 * nothing may grow. README.md describes the two forms and their variables.
 */
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { folderForFile } from '../../support/folders.js'
import { FOLDER_BYTES_MAX, longForm, SHORT } from './forms.js'
import { progressTable, type Reading, type Third, type Trend, trendsOf, trendTable } from './measures.js'
import { SoakCluster } from './soak-cluster.js'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const SAMPLES_FILE = resolve(ROOT, 'build/soak/samples.csv')
const { SKEIN_SOAK_MINUTES: minutes, SKEIN_SOAK_BUILD: build = 'dist' } = process.env
const form = minutes === undefined ? SHORT : longForm(Number(minutes))
/** Only catches a hang. */
const TIMEOUT_MS = 900_000 + 2 * 3 * form.roundsPerThird * form.roundMs

const TRAFFIC = [
  'saves',
  'archive saves',
  'deleted entities',
  'alarms set',
  'alarms',
  'stored jobs',
  'durable session messages',
  'short sessions',
  'publications',
  'short topics',
  'locks',
  'members',
  'clients',
  'peers',
  'killed visitors',
]

const cluster = new SoakCluster(form, folderForFile(), resolve(ROOT, build))
const thirds: Third[] = []
let trends: Trend[] = []

async function runThird(firstRound: number, startMs: number): Promise<Third> {
  const readings: Reading[] = []
  for (let round = firstRound; round < firstRound + form.roundsPerThird; round++) {
    // A round that starts late has less time, so the run catches up after a kill.
    const leftMs = () => Math.max(0, startMs + (round + 1) * form.roundMs - performance.now())
    await cluster.round(leftMs(), round % form.roundsPerKill === 1)
    await sleep(leftMs())
    if (round % form.roundsPerSample !== 0) continue
    const sample = await cluster.measure()
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
    const lines = sample.map(
      ({ node, measure, value }) => `${seconds},${round},${node},${measure},${value}\n`,
    )
    appendFileSync(SAMPLES_FILE, lines.join(''))
    readings.push(...sample)
  }
  return { readings, progress: cluster.takeProgress() }
}

beforeAll(async () => {
  mkdirSync(dirname(SAMPLES_FILE), { recursive: true })
  writeFileSync(SAMPLES_FILE, 'seconds,round,node,measure,value\n')
  try {
    await cluster.start()
    const startMs = performance.now()
    for (let third = 0; third < 3; third++) thirds.push(await runThird(third * form.roundsPerThird, startMs))
  } catch (error) {
    console.error(cluster.logs)
    throw error
  }
  trends = trendsOf(thirds, form.tolerances)
  const notes = `A folder may take ${FOLDER_BYTES_MAX / 1e6} MB. The samples are in ${SAMPLES_FILE}.`
  process.stdout.write(`${[progressTable(thirds), trendTable(trends), notes].join('\n\n')}\n`)
}, TIMEOUT_MS)

afterAll(() => cluster.stop())

test('every kind of traffic makes progress in every third', () => {
  for (const { progress } of thirds) expect(TRAFFIC.filter((kind) => !(kind in progress))).toEqual([])
  const savedBytes = thirds.reduce((sum, { progress }) => sum + progress['saved MB']! * 1e6, 0)
  expect(savedBytes).toBeGreaterThanOrEqual(form.savedBytesMin)
})

test('no acknowledged write is lost', () => expect(cluster.checkWrites()).resolves.toBeUndefined())

test('every folder stays within the allowance of the manual', () => {
  expect(trends.filter(({ measure, peak }) => measure === 'folder' && peak > FOLDER_BYTES_MAX)).toEqual([])
})

test('nothing grows in the last third', () => {
  expect(trends.filter(({ growth, tolerance }) => !(growth <= tolerance))).toEqual([])
})
