import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { acceptedBeats } from '../../../src/lab/accuracy/replay/beats.js'
import {
  type ReplayTraceOptions,
  replayEngine,
  replayTrace,
} from '../../../src/lab/accuracy/replay/engine.js'
import { freshnessPoints } from '../../../src/lab/accuracy/replay/freshness.js'
import { REPLAY_SCENARIOS } from '../../../src/lab/accuracy/replay/scenarios.js'
import { nativeDetector } from '../../../src/lab/accuracy/replay/sweep.js'
import type { AccuracyResult, EngineOptions, Reporter } from '../../../src/lab/accuracy/result.js'
import { SCENARIOS } from '../../../src/lab/accuracy/scenarios.js'
import { wideArea } from '../../../src/lab/accuracy/trace/delay.js'
import { heavyBurstLoss } from '../../../src/lab/accuracy/trace/loss.js'
import { synthesise } from '../../../src/lab/accuracy/trace/synthesise.js'
import { TraceWriter } from '../../../src/lab/accuracy/trace/trace-file.js'
import { detectorNamed } from '../../../src/lab/detectors/catalogue.js'
import { nativeAvailable } from '../../../src/transport/native/load.js'
import { folderForTest } from '../../support/folders.js'

function collector() {
  const results: AccuracyResult[] = []
  const shares: number[] = []
  const reporter: Reporter = {
    result: (result) => results.push(result),
    progress: (share) => shares.push(share),
  }
  return { results, shares, reporter }
}

async function run(options: Partial<EngineOptions>): Promise<AccuracyResult[]> {
  const { results, reporter } = collector()
  await replayEngine({ quick: true, seed: 1, ...options }, reporter)
  return results
}

const mistakes = (results: readonly AccuracyResult[], name: string, value: string) =>
  results
    .filter(({ parameters }) => parameters?.[name] === value)
    .reduce((sum, result) => sum + (result.mistakes ?? 0), 0)

describe('the replay engine', () => {
  test('implements the scenarios that the catalogue lists', () => {
    const listed = SCENARIOS.filter(({ engines }) => (engines as readonly string[]).includes('A')).map(
      ({ id }) => id,
    )
    expect(REPLAY_SCENARIOS.map(({ name }) => name)).toEqual(listed)
  })

  test('shows that native heartbeats are unaffected by a blocked event loop', async () => {
    const results = await run({ scenarios: ['S5a'], detectors: ['fixed', 'skein'] })
    expect(new Set(results.map(({ detector }) => detector))).toEqual(new Set(['fixed', 'skein']))
    expect(mistakes(results, 'beats', 'javascript')).toBeGreaterThan(0)
    expect(mistakes(results, 'beats', 'native')).toBe(0)
  })

  test('shows that subtracting observer pauses prevents false positives', async () => {
    const results = await run({ scenarios: ['S6'], detectors: ['fixed', 'skein'] })
    expect(mistakes(results, 'ownPauses', 'charged')).toBeGreaterThan(0)
    expect(mistakes(results, 'ownPauses', 'subtracted')).toBe(0)
  })

  test('shows that a monotonic clock does not jump', async () => {
    const results = await run({ scenarios: ['S13'], detectors: ['fixed'] })
    expect(mistakes(results, 'clock', 'wall')).toBeGreaterThan(0)
    expect(mistakes(results, 'clock', 'monotonic')).toBe(0)
  })

  test('gives the same results for the same seed, whichever other scenarios run', async () => {
    const alone = await run({ scenarios: ['S5b'], detectors: ['fixed'] })
    const among = await run({ scenarios: ['S1', 'S5b'], detectors: ['fixed'] })
    expect(among.filter(({ scenario }) => scenario === 'S5b')).toEqual(alone)
  })

  test('has the default threshold in every sweep, with the distribution of its detection times', async () => {
    const results = await run({ scenarios: ['S1'] })
    const defaults = results.filter(({ isDefault }) => isDefault)
    expect(defaults.length).toBe(new Set(results.map(({ detector }) => detector)).size)
    expect(defaults.every(({ tdQuantilesMs }) => tdQuantilesMs?.length === 101)).toBe(true)
  })
})

describe("a user's own trace", () => {
  let folder: string
  let path: string

  beforeEach(() => {
    folder = folderForTest()
    path = join(folder, 'own.trace.gz')
  })

  async function replay(options: Partial<ReplayTraceOptions>): Promise<AccuracyResult[]> {
    const { results, reporter } = collector()
    await replayTrace(path, options, reporter)
    return results
  }

  test('is aggregated over its links, with recorded pauses subtracted', async () => {
    const writer = await TraceWriter.create(path, { title: 'own', recordedBy: 'test', recordedAt: '' })
    for (const subject of ['b', 'c']) {
      const link = writer.addLink({ observer: 'a', subject, intervalMs: 100, oneClock: false })
      // The observer pauses for 2 s. Later, subject b is silent for 2 s.
      for (let beat = 0; beat < 1000; beat += 1) {
        const sentUs = 100_000 * beat
        const isLate = subject === 'b' && beat >= 700 && beat < 720
        const arrivedUs = beat >= 500 && beat < 520 ? 52_000_000 : isLate ? 72_000_000 : sentUs + 100
        writer.beat(link, beat, sentUs, arrivedUs)
      }
    }
    writer.pause('a', 50_000_000, 52_000_000)
    await writer.close()
    const results = await replay({ detectors: ['fixed'] })
    const [atDefault] = results.filter(({ isDefault }) => isDefault)
    expect(atDefault).toMatchObject({
      scenario: 'trace',
      mistakes: 1,
      parameters: { intervalMs: 100, links: 2 },
    })
    expect(atDefault?.tmMeanMs).toBeCloseTo(2000 - 400, 0)
  })

  test('reports links that are too short to evaluate', async () => {
    await writeFile(path, 'link,seq,send_us,recv_us\na,1,0,5\na,2,100000,100005\nb,1,0,5\n')
    const skipped: unknown[] = []
    await replayTrace(
      path,
      { detectors: [] },
      { ...collector().reporter, recommendation: ({ skippedLinks }) => skipped.push(skippedLinks) },
    )
    expect(skipped).toEqual([1])
  })

  test('is not replayed through a detector that does not exist', async () => {
    await expect(replay({ detectors: ['fxied'] })).rejects.toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION' })
  })
})

test.skipIf(!nativeAvailable())('the C++ and TypeScript detectors set the same freshness points', () => {
  const delay = wideArea({ baseMs: 64, sigma: 0.3, shiftEveryMs: 60_000, shiftShare: 0.3 })
  const plan = { beats: 200_000, intervalMs: 100, delay, loss: heavyBurstLoss(0.01) }
  const beats = acceptedBeats(synthesise({ ...plan, carrier: 'stream', afterStall: 'skip' }, createRandom(1)))
  const settings = { intervalMs: 100, threshold: 50 }
  const [native, twin] = [new Float64Array(beats.count), new Float64Array(beats.count)]
  nativeDetector(settings)!.replay(beats.readMs, beats.stampMs, native)
  freshnessPoints(detectorNamed('skein')!.create(settings), beats, beats.readMs, twin)
  expect(native.reduce((largest, ms, beat) => Math.max(largest, Math.abs(ms - twin[beat]!)), 0)).toBeLessThan(
    1e-3,
  )
})
