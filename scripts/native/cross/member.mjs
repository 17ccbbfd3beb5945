// One of three processes that form two clusters on the native transport, one with a secret and one with TLS,
// and exchange requests.
//   node member.mjs <nodeId> [<seed of the first> <seed of the second>]
// Prints its addresses, then the path of the loaded binary. Leaves when stdin closes.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster } from 'skein'

/** Generous, because emulation on a busy machine is slow. */
const TIMEOUT_MS = 300_000
const LONG_TIMEOUTS = {
  joinTimeoutMs: TIMEOUT_MS,
  dial: { connectTimeoutMs: 30_000 },
  heartbeat: { acceptablePauseMs: 30_000 },
  messaging: { unreachableTimeoutMs: TIMEOUT_MS },
}
const PAYLOAD_BYTES = [100, 2_000_000]

const [nodeId, ...seeds] = process.argv.slice(2)
const pem = (name) => readFileSync(new URL(`${name}.pem`, import.meta.url), 'utf8')
const KINDS = [
  { name: 'secret', secret: 'known to these three, and to nobody else' },
  { name: 'tls', tls: { ca: pem('cert'), cert: pem('cert'), key: pem('key') } },
]

const clusters = []
for (const [index, kind] of KINDS.entries()) {
  const setup = (cluster) => {
    cluster.handle('echo', (bytes) => bytes.slice())
    cluster.on('gated', ({ reason }) =>
      console.error(`${nodeId}, with ${kind.name}: a dial has failed: ${reason}`),
    )
  }
  const common = { nodeId, listen: '127.0.0.1:0', transport: 'native', ...LONG_TIMEOUTS, setup }
  clusters.push(await joinCluster({ ...common, ...kind, ...(seeds.length > 0 && { seeds: [seeds[index]] }) }))
}
console.log(clusters.map(({ self }) => `127.0.0.1:${self.address.port}`).join(' '))

for (const cluster of clusters) {
  const ready = () => cluster.state.members.filter((m) => m.status === 'up' && m.reachability === 'reachable')
  while (ready().length < 3) await sleep(50)
  for (const member of ready()) {
    for (const bytes of PAYLOAD_BYTES) {
      const sent = Buffer.alloc(bytes, `${nodeId} to ${member.nodeId}`)
      const answer = await cluster.request(member, 'echo', sent, { timeoutMs: TIMEOUT_MS })
      if (!sent.equals(answer)) throw new Error(`${member.nodeId} sent a wrong response`)
    }
  }
}
console.log(Object.keys(createRequire(import.meta.url).cache).find((path) => path.endsWith('skein.node')))

await once(process.stdin.resume(), 'end')
await Promise.all(clusters.map((cluster) => cluster.shutdown()))
