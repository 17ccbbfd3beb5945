// One node that discovers its peers from a file, and reports its progress to the parent.
import { subscribe } from 'node:diagnostics_channel'
import { fileDiscovery } from '../../../dist/entries/discovery.js'
import { joinCluster } from '../../../dist/entries/index.js'

const { host, file, ...bootstrap } = JSON.parse(process.argv[2])

process.on('disconnect', () => process.exit())
subscribe('skein:event', ({ event }) => {
  if (event.type === 'managementListening') process.send({ listeningAtMs: Date.now() })
  if (event.type === 'bootstrapDecided') process.send({ decision: event.decision, decidedAtMs: Date.now() })
})

const cluster = await joinCluster({
  name: 'bootstrap',
  listen: `${host}:7355`,
  management: { listen: `${host}:7626` },
  bootstrap: { discovery: fileDiscovery(file), ...bootstrap },
  joinTimeoutMs: 120_000,
})
tell()
cluster.on('memberUp', tell)

function tell() {
  process.send({ up: cluster.state.members.filter(({ status }) => status === 'up').length, atMs: Date.now() })
}
