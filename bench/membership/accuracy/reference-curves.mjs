// Compares the replay engine with reference curves that an independent program computed.

import { readFlags } from '../../lib/flags.mjs'
import { compareWithReference, REFERENCE_CURVES } from './reference-points.mjs'

const values = readFlags(process.argv.slice(2), {
  times: { type: 'string', default: '2' },
  seed: { type: 'string', default: '1' },
})

console.log('curve       detector          point         there/day  here/day    ratio  by chance')
for (const curve of REFERENCE_CURVES) {
  for (const point of compareWithReference(curve, Number(values.times), Number(values.seed))) {
    const ratio = point.measuredPerDay / point.mistakesPerDay
    const where =
      point.tdMs === undefined
        ? `${point.learnOutages ? 'raw ' : ''}at ${point.threshold}`
        : `${point.tdMs} ms`
    const isOff = Math.abs(ratio - 1) > 0.1 + 2 * point.chance
    console.log(
      [
        curve.name.padEnd(11),
        point.detector.padEnd(17),
        where.padEnd(11),
        point.mistakesPerDay.toFixed(1).padStart(11),
        point.measuredPerDay.toFixed(1).padStart(9),
        ratio.toFixed(3).padStart(8),
        `+-${(100 * point.chance).toFixed(0)} %`.padStart(10),
        isOff ? 'OFF' : '',
      ].join(' '),
    )
  }
}
