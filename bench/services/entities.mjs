// Checks that passivated entities leave nothing in memory. Exits with 1 if the heap stays more than 10% above
// its baseline.
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster, manual } from '../../dist/entries/index.js'
import { number, readFlags, usageError } from '../lib/flags.mjs'
import { target } from '../lib/target.mjs'

const HELP = `usage: npm run bench -- entities [options]

  --entities <n>   asked once each (default: 1000000)
`
const flags = readFlags(process.argv.slice(2), { entities: { type: 'string', default: '1000000' } }, HELP)
const entities = number('entities', flags.entities, 20_000, 1e8, true)
if (globalThis.gc === undefined) usageError('start node with --expose-gc')

const AT_ONCE = 2000
const node = await joinCluster({ name: 'entities', listen: '127.0.0.1:0', downing: manual() })
let running = 0
const things = node.sharded('things', {
  passivateAfterMs: 2000,
  factory: () => {
    running += 1
    return {
      handle: (bytes) => bytes,
      stop: () => {
        running -= 1
      },
    }
  },
})

async function askOnce(count) {
  const bytes = Buffer.from('x')
  for (let first = 0; first < count; first += AT_ONCE) {
    const ids = Array.from({ length: AT_ONCE }, (_, i) => `thing-${first + i}`)
    await Promise.all(ids.map((id) => things.entity(id).request(bytes)))
    // Local requests do no I/O, so yield to let timers run.
    await new Promise(setImmediate)
  }
}

/** Heap size in MiB after all entities have stopped. */
async function memoryAtRest() {
  while (running > 0) await sleep(100)
  for (let round = 0; round < 3; round += 1) {
    globalThis.gc()
    await sleep(200)
  }
  return process.memoryUsage().heapUsed / 2 ** 20
}

await askOnce(20_000)
const base = await memoryAtRest()
await askOnce(entities)
const after = await memoryAtRest()
const result = target(`memory after ${entities} entities`, '<= 1.1x', after / base)
console.log(`${result.what}: ${result.value} of ${base.toFixed(1)} MB (${result.bar})`)
await node.close()
process.exitCode = result.met ? 0 : 1
