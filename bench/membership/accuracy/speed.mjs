// Measures how many heartbeats per second one core replays, for each detector at its default threshold and
// for the native detector.

import { createRandom } from '../../../dist/base/time/random.js'
import { acceptedBeats } from '../../../dist/lab/accuracy/replay/beats.js'
import { freshnessPoints } from '../../../dist/lab/accuracy/replay/freshness.js'
import { addQuality, Quality } from '../../../dist/lab/accuracy/replay/quality.js'
import { nativeDetector } from '../../../dist/lab/accuracy/replay/sweep.js'
import { synthesise } from '../../../dist/lab/accuracy/trace/synthesise.js'
import { DETECTORS } from '../../../dist/lab/detectors/catalogue.js'
import { readFlags } from '../../lib/flags.mjs'
import { REFERENCE_CURVES } from './reference-points.mjs'

const ROUNDS = 3

const values = readFlags(process.argv.slice(2), { beats: { type: 'string', default: '2000000' } })
const { plan } = REFERENCE_CURVES[0]
const { intervalMs } = plan
const beats = acceptedBeats(synthesise({ ...plan, beats: Number(values.beats) }, createRandom(1)))
const freshMs = new Float64Array(beats.count)

console.log('detector           million beats/s: detector    quality       both')
const native = nativeDetector({ intervalMs, threshold: 2000 })
if (native === undefined) console.log('no binary loads here: npm run build:native')
else report('skein, C++', () => native.replay(beats.readMs, beats.stampMs, freshMs))
for (const entry of DETECTORS) {
  const threshold = entry.defaultThreshold(intervalMs)
  report(entry.name, () =>
    freshnessPoints(entry.create({ intervalMs, threshold }), beats, beats.readMs, freshMs),
  )
}

/** Prints the best round by CPU time, which other load on the machine affects least. */
function report(name, run) {
  const options = { warmUpBeats: 1000, blockMs: 1e6 }
  const quality = () => addQuality(new Quality(), beats, beats.readMs, freshMs, undefined, options)
  let [detectorUs, qualityUs] = [Infinity, Infinity]
  for (let round = 0; round < ROUNDS; round += 1) {
    detectorUs = Math.min(detectorUs, processorUs(run))
    qualityUs = Math.min(qualityUs, processorUs(quality))
  }
  const rates = [detectorUs, qualityUs, detectorUs + qualityUs].map((us) =>
    (beats.count / us).toFixed(1).padStart(10),
  )
  console.log(`${name.padEnd(34)}${rates.join(' ')}`)
}

function processorUs(run) {
  const before = process.cpuUsage()
  run()
  const { user, system } = process.cpuUsage(before)
  return user + system
}
