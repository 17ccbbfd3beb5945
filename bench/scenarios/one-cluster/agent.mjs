// One node of the scenario. Reports its view of the members and its ownership of the
// singleton.
import { subscribe } from 'node:diagnostics_channel'
import { staticDiscovery } from '../../../dist/entries/discovery.js'
import { joinCluster } from '../../../dist/entries/index.js'

const { contactPoints, ...options } = JSON.parse(process.argv[2])
const say = (type, facts = {}) => process.send({ atMs: Date.now(), type, ...facts })

subscribe('skein:event', ({ event }) => event.type === 'clusterFounded' && say('founded'))

const cluster = await joinCluster({
  name: 'one',
  secret: false,
  bootstrap: contactPoints && {
    discovery: staticDiscovery(contactPoints),
    requiredContactPoints: 3,
    contactAllPoints: false,
  },
  ...options,
})
let seen = ''
const tell = () => {
  const members = cluster.state.members.map(({ nodeId, uid, status, reachability }) => ({
    nodeId,
    uid,
    isWell: status === 'up' && reachability === 'reachable',
  }))
  const now = JSON.stringify(members)
  if (now === seen) return
  seen = now
  say('sees', { members })
}
setInterval(tell, 50)
cluster.on('otherCluster', ({ outcome, why }) => say('otherCluster', { outcome, why }))
cluster.singleton('owner', ({ fence }) => {
  say('owns', { fence })
  return { stop: () => say('rests', { fence }) }
})
// Simulates an operator's decision to continue without the unreachable members.
process.on('SIGUSR2', () => cluster.goOnWithout(cluster.state.unreachable))
process.on('message', (message) => message === 'found' && override())
/** `found()` has no effect until the node knows that it lacks a quorum. */
function override() {
  if (!cluster.found()) setTimeout(override, 500)
}
process.on('SIGTERM', () => void cluster.leave().catch(() => process.exit(1)))
const { reason } = await cluster.closed
say('closed', { reason })
process.exit(reason === 'left' ? 0 : 3)
