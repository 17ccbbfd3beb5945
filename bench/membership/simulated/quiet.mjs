// Measures the CPU time per virtual second, and the memory, of an idle simulated cluster. --links runs only
// control links, without membership: each node monitors ten others.
import { makeUid } from '../../../dist/base/address.js'
import { VirtualClock } from '../../../dist/base/time/virtual-clock.js'
import { Simulation } from '../../../dist/lab/sim/simulation.js'
import { DIAL_DEFAULTS, HEARTBEAT_DEFAULTS } from '../../../dist/transport/defaults.js'
import { MemoryNetwork } from '../../../dist/transport/memory/memory-network.js'
import { readFlags } from '../../lib/flags.mjs'
import { describeMachine } from '../../lib/machine.mjs'

const OBSERVERS = 10
const FORM_MS_MAX = 120_000
const SETTLE_MS = 10_000

const values = readFlags(process.argv.slice(2), {
  nodes: { type: 'string', default: '100' },
  engine: { type: 'string', default: 'native' },
  seconds: { type: 'string', default: '20' },
  links: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
})
const [nodes, seconds] = [Number(values.nodes), Number(values.seconds)]

const forming = process.cpuUsage()
const world = values.links ? linkedTransports() : formedCluster()
world.clock.runFor(SETTLE_MS)
const formCpuSeconds = cpuSecondsSince(forming)

const [eventsBefore, beatsBefore, quiet] = [world.clock.eventCount, beats(), process.cpuUsage()]
world.clock.runFor(seconds * 1000)
const cpuSecondsPerSecond = cpuSecondsSince(quiet) / seconds
report({
  nodes,
  engine: values.engine,
  membership: !values.links,
  cpuSecondsPerSecond: round(cpuSecondsPerSecond),
  beatsPerSecond: Math.round((beats() - beatsBefore) / seconds),
  eventsPerSecond: Math.round((world.clock.eventCount - eventsBefore) / seconds),
  formCpuSeconds: round(formCpuSeconds),
  rssMiB: Math.round(process.memoryUsage().rss / 2 ** 20),
})

function formedCluster() {
  const sim = new Simulation({ seed: 1, engine: values.engine })
  for (let index = 0; index < nodes; index += 1) sim.start()
  // Check only once per virtual second: building every node's view costs more than simulating that second.
  while (!sim.agree(nodes)) {
    if (sim.nowMs > FORM_MS_MAX)
      throw new Error(`${nodes} nodes have not formed a cluster in ${FORM_MS_MAX} ms`)
    sim.runFor(1000)
  }
  return { clock: sim.clock, transports: sim.nodes.map(({ transport }) => transport) }
}

function linkedTransports() {
  const clock = new VirtualClock()
  const network = new MemoryNetwork({ clock, engine: values.engine })
  const peers = Array.from({ length: nodes }, (_, index) => {
    const uid = makeUid(1_700_000_000_000 + index, index)
    const listen = { host: '10.0.0.1', port: 1000 + index }
    const identity = { cluster: 'quiet', nodeId: `n${index}`, uid }
    const transport = network.createTransport({
      identity,
      listen,
      heartbeat: HEARTBEAT_DEFAULTS,
      dial: DIAL_DEFAULTS,
    })
    void transport.start(() => {})
    return { uid, listen, transport }
  })
  for (const [index, { transport }] of peers.entries()) {
    for (let step = 1; step <= OBSERVERS; step += 1) {
      const { uid, listen } = peers[(index + step) % nodes]
      transport.watch(uid, listen)
    }
  }
  return { clock, transports: peers.map(({ transport }) => transport) }
}

function beats() {
  return world.transports.reduce((sum, transport) => sum + transport.counters().beatsIn, 0)
}

function cpuSecondsSince(start) {
  const { user, system } = process.cpuUsage(start)
  return (user + system) / 1e6
}

function round(value) {
  return Number(value.toPrecision(3))
}

function report(figures) {
  if (values.json) return console.log(JSON.stringify({ ...figures, machine: describeMachine() }))
  for (const [name, value] of Object.entries(figures)) console.log(`${name.padEnd(20)} ${value}`)
}
