// The measured process: one node and its management server.
import { joinCluster } from '../../../dist/entries/index.js'
import { serveManagement } from '../../../dist/entries/management.js'
import { serve } from '../../lib/serve.mjs'

const { host, token } = JSON.parse(process.argv[2])
const cluster = await joinCluster({ name: 'bench', nodeId: 'served', listen: '127.0.0.1:0' })
const server = await serveManagement(cluster, { listen: '127.0.0.1:0', host, token })

function usedSince(before) {
  const { user, system } = process.cpuUsage(before)
  return user + system
}

const handlers = {
  /** Generates `perSecond` metadata events, evenly spread, and returns the CPU share used. */
  async emit({ perSecond, seconds }) {
    const startedMs = performance.now()
    const cpu = process.cpuUsage()
    let changes = 0
    let makingUs = 0
    await new Promise((over) => {
      const timer = setInterval(() => {
        const elapsedMs = performance.now() - startedMs
        const making = process.cpuUsage()
        for (; changes < (Math.min(elapsedMs, 1000 * seconds) * perSecond) / 1000; changes++)
          cluster.setMetadata({ change: String(changes), zone: 'eu-west-1a', version: '2.14.0' })
        makingUs += usedSince(making)
        if (elapsedMs < 1000 * seconds) return
        clearInterval(timer)
        // Wait for the server to flush its last batch.
        setTimeout(over, 110)
      }, 10)
    })
    const usedUs = usedSince(cpu)
    const shareOf = (us) => us / (1e6 * seconds)
    return { changes, coreShare: shareOf(usedUs), tellingShare: shareOf(usedUs - makingUs) }
  },

  /** Collects garbage first if the process has `--expose-gc`. */
  state() {
    globalThis.gc?.()
    const { rss, heapUsed, external } = process.memoryUsage()
    return { rss, heapUsed, external, members: cluster.state.members.length, counters: server.counters() }
  },
}

serve(handlers, { port: server.port })
