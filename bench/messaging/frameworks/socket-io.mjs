// Benchmarks each Socket.IO adapter with three servers and one client per server.
import { setTimeout as sleep } from 'node:timers/promises'
import { setupPrimary } from '@socket.io/cluster-adapter'
import { freePort } from '../../lib/free-port.mjs'
import { available, processesSince, processorTimeOf, startBroker, startWorker } from './processes.mjs'
import { compare, outcomeText, printTable } from './tables.mjs'

const KILL = { forMs: 3000, atMs: 1000, broadcastsPerSecond: 2000 }

async function setUp(kind) {
  const before = processesSince()
  const brokerPort = await startBroker(kind)
  const ports = [await freePort(), await freePort(), await freePort()]
  const servers = await Promise.all(ports.map(() => startWorker('socket-io-server.mjs')))
  const urls = []
  for (const [index, { ask }] of servers.entries())
    urls.push(await ask('start', { kind, brokerPort, ports, index }))
  const clients = await startWorker('socket-io-clients.mjs')
  await clients.ask('start', urls)
  for (const { ask } of servers) await ask('awaitOthers')
  return { kind, servers, clients, first: servers[0], processes: processesSince(before) }
}

async function killOne({ kind, servers, clients, first }) {
  const load = first.ask('load', KILL)
  await sleep(KILL.atMs)
  servers[2].kill()
  const { broadcasts, ...asked } = await load
  await sleep(200)
  const lost = broadcasts - (await clients.ask('heardAt', 1))
  return { kind, asked, broadcasts, lost }
}

export async function runSocketIo({ rounds, turnMs, isSpeedOnly }) {
  setupPrimary()
  const setups = []
  for (const kind of available(['skein', 'redis', 'cluster'])) setups.push(await setUp(kind))
  const measures = {
    'Client to client through two servers, µs': ({ clients }) => clients.ask('latency', turnMs),
    '`serverSideEmitWithAck`, µs': ({ first }) => first.ask('latency', 'serverSideEmitWithAck', turnMs),
    '`fetchSockets`, µs': ({ first }) => first.ask('latency', 'fetchSockets', turnMs),
    'Broadcasts/s to all clients': async ({ first }) => (await first.ask('rate', 'all', turnMs)).perSecond,
    'Broadcasts/s to an empty room': async ({ first }) =>
      (await first.ask('rate', 'empty', turnMs)).perSecond,
    'CPU time for each of those, µs': ({ first, processes }) =>
      processorTimeOf(processes, () => first.ask('rate', 'empty', turnMs)),
  }
  await compare('Socket.IO', setups, measures, rounds)
  if (isSpeedOnly) return []
  const kills = []
  for (const setup of setups) kills.push(await killOne(setup))
  const [own] = kills
  printTable(
    ['one of three killed', ...kills.map(({ kind }) => kind)],
    [
      ...Object.keys(own.asked).map((name) => [
        `\`${name}\``,
        ...kills.map(({ asked }) => outcomeText(asked[name])),
      ]),
      [
        'broadcasts lost between the others',
        ...kills.map(({ lost, broadcasts }) => `${lost} of ${broadcasts}`),
      ],
    ],
  )
  return [
    [
      'the others answer within 1 s',
      Object.values(own.asked).every(({ failed, slow }) => failed + slow === 0),
    ],
    ['no broadcast between them is lost', own.lost === 0],
  ]
}
