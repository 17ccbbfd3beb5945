// A singleton poller. One member runs it, another takes over on failure, and any member can query it.
import { setTimeout as sleep } from 'node:timers/promises'
import { dispatch, joinCluster, message, on } from 'skein'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen, SKEIN_SECRET: secret } = process.env
const options = { listen, secret, seeds: SEEDS.split(',') }
const cluster = await joinCluster({ name: 'feed', ...options })
const whoPolls = message<void, { nodeId: string; fence: number }>('poller.who')

cluster.singleton('poller', {
  async run({ signal, fence, ready }) {
    while (!signal.aborted) {
      await ready() // a paused process may have been replaced
      console.log('polling with fence', fence) // send this token with writes
      await sleep(1000, undefined, { signal })
    }
  },
  handle: dispatch(on(whoPolls, (_, { fence }) => ({ nodeId: cluster.self.nodeId, fence }))),
})

for (const name of ['SIGTERM', 'SIGINT']) process.on(name, () => cluster.shutdown())
const { reason } = await cluster.closed
process.exit(reason === 'left' ? 0 : 1)
