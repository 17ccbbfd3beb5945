// The overloaded member. Each of its services can answer about 200 requests a second.
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster, manual } from '../../../dist/entries/index.js'
import { serve } from '../../lib/serve.mjs'

const WORK_MS = 5
const POOL_SIZE = 4
const { transport } = JSON.parse(process.argv[2])
const node = await joinCluster({ name: 'overload', listen: '127.0.0.1:0', downing: manual(), transport })
const cell = new Int32Array(new SharedArrayBuffer(4))

// Blocks the event loop like a computation, but does not compete with the client for a core.
node.handle('handler', () => void Atomics.wait(cell, 0, 0, WORK_MS))
node.handle('pool', () => sleep(POOL_SIZE * WORK_MS), { concurrency: POOL_SIZE })
node.sharded('entity', { factory: () => ({ handle: () => sleep(WORK_MS) }) })

serve({}, node.self.address)
