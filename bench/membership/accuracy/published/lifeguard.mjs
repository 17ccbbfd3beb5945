// Compares the false positives of Lifeguard and SWIM (Dadgar, Phillips, Currey 2018). 128 agents run with the
// paper's intervals, while some are blocked intermittently for two minutes.
import { runExperiment } from '../../../../dist/lab/accuracy/protocols/experiment.js'
import { starvation } from '../../../../dist/lab/accuracy/protocols/experiments/stalls.js'
import { PROTOCOLS } from '../../../../dist/lab/accuracy/protocols/protocols.js'
import { readFlags } from '../../../lib/flags.mjs'

const PUBLISHED = { mistakes: 1.53, mistakesAtHealthy: 1.89, messages: 110.59 }
/** Extends scenario S7, whose one minute is shorter than Lifeguard's longest suspicion timeout. */
const LONGER_MS = 60_000

const values = readFlags(process.argv.slice(2), {
  runs: { type: 'string', default: '1' },
  seed: { type: 'string', default: '1' },
})

const [swim, lifeguard] = ['swim', 'swim-lifeguard'].map((name) => {
  const protocol = PROTOCOLS.find((one) => one.name === name)
  const setting = { protocol, intervalMs: protocol.intervalMs, runs: Number(values.runs) }
  const sums = { mistakes: 0, mistakesAtHealthy: 0, messages: 0 }
  for (const [cell, play] of starvation(false).entries()) {
    const happen = (testbed, random) => {
      play.happen(testbed, random)
      testbed.clock.runFor(LONGER_MS)
    }
    const [result] = runExperiment({ ...play, happen }, setting, 1000 * Number(values.seed) + cell, () => {})
    sums.mistakes += result.mistakes
    sums.mistakesAtHealthy += result.mistakesAtHealthy
    sums.messages += Math.round(result.messagesPerNodeSecond * result.nodeDays * 86_400)
  }
  return sums
})

console.log('                         SWIM  Lifeguard       here  published')
for (const [name, published] of Object.entries(PUBLISHED)) {
  const cells = [
    swim[name],
    lifeguard[name],
    `${((100 * lifeguard[name]) / swim[name]).toFixed(2)} %`,
    `${published} %`,
  ]
  console.log(name.padEnd(18) + cells.map((cell) => String(cell).padStart(11)).join(''))
}
