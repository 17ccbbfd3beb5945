// Compares Rapid and memberlist, at their published intervals, while 1% of the nodes lose packets in one
// direction (Suresh et al. 2018, figures 9 and 10).

import { PROTOCOLS } from '../../../../dist/lab/accuracy/protocols/protocols.js'
import { ALL } from '../../../../dist/lab/accuracy/protocols/testbed.js'
import { readFlags } from '../../../lib/flags.mjs'

const TURN_MS = 20_000
const FAULTS = {
  'no inbound, 20 s in 40': (testbed, node) => {
    const turn = (isDeaf) => {
      if (isDeaf) testbed.cut(ALL, node)
      else testbed.heal(ALL, node)
      testbed.clock.schedule(TURN_MS, () => turn(!isDeaf))
    }
    turn(true)
  },
  '80% outbound loss': (testbed, node) => testbed.lose(node, ALL, 0.8),
}

const defaults = { nodes: '1000', seconds: '110', seed: '1', protocols: 'rapid,memberlist' }
const values = readFlags(
  process.argv.slice(2),
  Object.fromEntries(
    Object.entries(defaults).map(([name, value]) => [name, { type: 'string', default: value }]),
  ),
)
const size = Number(values.nodes)

console.log(
  'fault                   protocol    out of all views  since    healthy missed  changes of a view',
)
for (const [fault, strike] of Object.entries(FAULTS))
  for (const protocol of PROTOCOLS.filter(({ name }) => values.protocols.split(',').includes(name))) {
    const testbed = protocol.create({ size, seed: Number(values.seed), removes: true }, protocol.intervalMs)
    const { clock, meter } = testbed
    clock.runFor(5000)
    meter.reset()
    for (let node = 0; node < size; node += 100) {
      meter.markFailed(node)
      strike(testbed, node)
    }
    clock.runFor(1000 * Number(values.seconds))
    const timesMs = meter.detectedAfterMs('cluster')
    const out = timesMs.filter(Number.isFinite)
    const cells = [
      [fault, 24],
      [protocol.name, 12],
      [`${out.length} of ${timesMs.length}`, 18],
      [out.length === 0 ? '-' : `${(Math.max(...out) / 1000).toFixed(1)} s`, 9],
      [`${meter.mistakes('cluster').atMs.length}`, 16],
      [meter.viewChanges().toFixed(1), 0],
    ]
    console.log(cells.map(([text, width]) => text.padEnd(width)).join(''))
  }
