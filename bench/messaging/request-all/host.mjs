// Hosts many members that reply with their nodeId. As in the load test, they run no services.
import { joinAsMember } from '../../../dist/cluster/join-as-member.js'
import { manual } from '../../../dist/node/index.js'
import { serve } from '../../lib/serve.mjs'

const nodes = []
function setUp(node) {
  const { nodeId } = node.self
  node.handle('who', () => nodeId)
  return node
}

/** Runs a command, and returns this process's CPU time in ms. */
async function run({ cmd, places, options, count }) {
  if (cmd === 'start')
    nodes.push(
      ...(await Promise.all(
        places.map((place) => joinAsMember({ ...options, ...place, downing: manual() }).then(setUp)),
      )),
    )
  if (cmd === 'agree') {
    const isWhole = ({ members }) =>
      members.length === count &&
      members.every(({ status, reachability }) => status === 'up' && reachability === 'reachable')
    for (const node of nodes) await node.until(isWhole, { timeoutMs: 300_000 })
  }
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

serve({ run })
