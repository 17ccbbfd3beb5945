// The caller and the instances of a moleculer service. To keep runs short, the heartbeat interval is 1 s and
// the timeout 3 s, instead of 10 s and 30 s.
import { setTimeout as sleep } from 'node:timers/promises'
import { ServiceBroker } from 'moleculer'
import { until } from '../../lib/until.mjs'
import { latencyOf, nodeOptions, PAYLOAD, paced, rateOf, skein } from './measure.mjs'

export { block } from './measure.mjs'

const COUNT_MS = 4000
const crowd = []
let caller
let packetsHeard = 0

async function wayOf({ kind, brokerPort, ports, index }) {
  if (kind === 'redis' || kind === 'nats') return { transporter: `${kind}://127.0.0.1:${brokerPort}` }
  const { SkeinDiscoverer, SkeinTransporter } = await skein('moleculer')
  const transporter = new SkeinTransporter(await nodeOptions(ports, index))
  return { transporter, registry: { discoverer: new SkeinDiscoverer() } }
}

async function brokerOf(setup, options) {
  const times = { heartbeatInterval: 1, heartbeatTimeout: 3 }
  const quiet = { logger: false, skipProcessEventRegistration: true }
  return new ServiceBroker({
    nodeID: `node-${setup.index}`,
    ...times,
    ...quiet,
    ...(await wayOf(setup)),
    ...options,
  })
}

export async function startInstance(setup) {
  const broker = await brokerOf(setup)
  broker.createService({ name: 'echo', actions: { echo: ({ params }) => params } })
  await broker.start()
}

export async function startCaller(setup) {
  caller = await brokerOf(setup)
  await caller.start()
}

const call = () => caller.call('echo.echo', PAYLOAD)

export function awaitInstances(count) {
  return until(() => caller.registry.getActionEndpoints('echo.echo')?.count() === count, `${count} instances`)
}

export const latency = (forMs) => latencyOf(call, forMs)
export const rate = (forMs) => rateOf(call, forMs, 64)

export async function load(perSecond, forMs) {
  let dropped = false
  caller.localBus.once('$node.disconnected', () => {
    dropped = true
  })
  const outcome = await paced(() => caller.call('echo.echo', PAYLOAD, { timeout: 10_000 }), perSecond, forMs)
  return { ...outcome, dropped }
}

/**
 * Scales this process to `size` brokers. Returns the heartbeats per second of moleculer and skein together.
 */
export async function heartbeatsOf(size, { kind, brokerPort, seedPort }) {
  const counting = {
    transporterReceive: (next) => (command, data, socket) => {
      if (command === 'HEARTBEAT') packetsHeard += 1
      return next(command, data, socket)
    },
  }
  const add = async (index) => {
    const ports = [seedPort, ...Array(index).fill(0)]
    crowd[index] = await brokerOf({ kind, brokerPort, ports, index }, { middlewares: [counting] })
    await crowd[index].start()
  }
  if (crowd.length === 0) await add(0)
  const first = crowd.length
  await Promise.all(Array.from({ length: size - first }, (_, offset) => add(first + offset)))
  await until(() => crowd.every(({ registry }) => registry.nodes.onlineCount() === size), `${size} brokers`)
  await sleep(2000)
  const heard = () =>
    crowd.reduce((sum, { transit }) => sum + (transit.tx.cluster?.counters().beatsIn ?? 0), packetsHeard)
  const [before, startMs] = [heard(), performance.now()]
  await sleep(COUNT_MS)
  return Math.round((1000 * (heard() - before)) / (performance.now() - startMs))
}
