// One skein node. It reports each change of its view with the time of the change.
import { joinCluster, manual } from '../../../../dist/entries/index.js'
import { serve } from '../../../lib/serve.mjs'

let cluster

serve({
  async join() {
    cluster = await joinCluster({
      name: 'real-agents',
      secret: false,
      transport: 'native',
      downing: manual(),
      ...JSON.parse(process.argv[2]),
    })
    for (const type of ['unreachable', 'reachable'])
      cluster.on(type, ({ members }) => {
        for (const { nodeId } of members)
          process.send({ atMs: Date.now(), subject: Number(nodeId), isFailed: type === 'unreachable' })
      })
  },
  members: () =>
    cluster.members.filter(({ status }) => status === 'up').map(({ nodeId, uid }) => ({ nodeId, uid })),
  blockLoop(forMs) {
    setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs))
  },
})
