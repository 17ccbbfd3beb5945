// Compares Socket.IO, NestJS and moleculer on skein with their usual transports: speed in interleaved rounds,
// and the effect of killing a process under load.

import { list, number, readFlags } from '../../lib/flags.mjs'
import { install } from '../../lib/install.mjs'
import { medians } from '../../lib/markdown.mjs'
import { endAll } from './processes.mjs'

const FRAMEWORKS = ['socket.io', 'nestjs', 'moleculer']
const flags = readFlags(
  process.argv.slice(2),
  {
    only: { type: 'string', default: FRAMEWORKS.join() },
    rounds: { type: 'string', default: '5' },
    'turn-ms': { type: 'string', default: '500' },
    'speed-only': { type: 'boolean', default: false },
  },
  `npm run bench -- frameworks [--only ${FRAMEWORKS.join()}] [--rounds 5] [--turn-ms 500] [--speed-only]
Compares with Redis and NATS where redis-server and nats-server are on the PATH. Exits with 1 if skein misses a target.
`,
)
const plan = {
  rounds: number('rounds', flags.rounds, 1, 100, true),
  turnMs: number('turn-ms', flags['turn-ms'], 50, 10_000, true),
  isSpeedOnly: flags['speed-only'],
}
const chosen = list('only', flags.only, FRAMEWORKS)

install()
const { runSocketIo } = await import('./socket-io.mjs')
const { runMoleculer, runNest } = await import('./services.mjs')
const RUNS = { 'socket.io': runSocketIo, nestjs: runNest, moleculer: runMoleculer }
let isMet = true
for (const name of chosen) {
  console.log(`\n## ${name}: ${medians(plan.rounds)}`)
  for (const [what, met] of await RUNS[name](plan)) {
    console.log(`${met ? 'met   ' : 'MISSED'} ${what}`)
    isMet &&= met
  }
  await endAll()
}
process.exit(isMet ? 0 : 1)
