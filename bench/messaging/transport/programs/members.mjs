// Hosts several members: `members.mjs plain` or `tls`. Answers each command on stdin with a JSON line.
//   start SEEDS PORTS  starts one member per port (0 for any); both lists are comma-separated
//   seen COUNT         whether each member sees COUNT members up, and the counts of suspicions and events
//   group PORT         the key exchange group of a TLS handshake with the member on that port
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { connect } from 'node:tls'
import { joinCluster, manual } from '../../../../dist/node/index.js'
import { createNativeTransport } from '../../../../dist/transport/native/native-transport.js'
import { certificates } from '../certificates.mjs'

const tls = process.argv[2] === 'tls' ? certificates() : undefined
const nodes = []
const counts = { suspicions: 0, unreachable: 0, stalled: 0, linkDegraded: 0 }
let started = 0
let failure

const commands = {
  start: (seeds, ports) => {
    for (const port of ports.split(',')) {
      started += 1
      const place = { name: 'bench', listen: `127.0.0.1:${port}`, seeds: seeds.split(',') }
      joinCluster({ ...place, tls, transport: countingTransport, downing: manual(), setup }).catch(
        (error) => {
          failure = error.message
        },
      )
    }
    return {}
  },
  seen: (count) => {
    const seesAll = ({ state }) =>
      state.members.filter(({ status }) => status === 'up').length === Number(count)
    const { user, system } = process.cpuUsage()
    const isFormed = nodes.length === started && nodes.every(seesAll)
    return { isFormed, failure, ...counts, cpuSeconds: (user + system) / 1e6 }
  },
  // The addon and `node:tls` share this process's OpenSSL, so this client offers the groups that a member does.
  group: async (port) => {
    const socket = connect({ ...tls, host: '127.0.0.1', port: Number(port) })
    await once(socket, 'secureConnect')
    const { name = 'unknown' } = socket.getEphemeralKeyInfo()
    socket.destroy()
    return { group: name }
  },
}

process.stdout.write('{"ready":true}\n')
for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...words] = line.split(' ')
  if (commands[command] === undefined) break
  process.stdout.write(`${JSON.stringify(await commands[command](...words))}\n`)
}
process.exit(0)

function setup(node) {
  nodes.push(node)
  for (const type of ['unreachable', 'stalled', 'linkDegraded']) {
    node.on(type, () => {
      counts[type] += 1
    })
  }
}

/** Counts each observer's suspicions, including those that are outvoted and cause no event. */
function countingTransport(options) {
  const transport = createNativeTransport(options)
  const start = transport.start.bind(transport)
  transport.start = (sink) =>
    start((batch) => {
      for (const event of batch) if (event.type === 'suspicion' && event.suspected) counts.suspicions += 1
      sink(batch)
    })
  return transport
}
