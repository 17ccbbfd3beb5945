// Measures the heap that long-lived members retain after other members have come and gone, and after rejoins.
// It runs in virtual time. To save CPU time, tombstones expire after a minute instead of hours, and the
// directory keeps `--former` former members instead of 256.
import { MACHINE_DEFAULTS } from '../../../dist/membership/model/settings.js'
import { DIRECTORY_LIMITS } from '../../../dist/services/directory/limits.js'
import { number, readFlags } from '../../lib/flags.mjs'
import { measureHeap } from './heap.mjs'

const TOMBSTONE_MS = 60_000
const values = readFlags(process.argv.slice(2), {
  members: { type: 'string', default: '2000' },
  rejoins: { type: 'string', default: '200' },
  rounds: { type: 'string', default: '5' },
  former: { type: 'string', default: '16' },
})
const members = number('members', values.members, 0, 60_000, true)
const rejoins = number('rejoins', values.rejoins, 0, 60_000, true)
const rounds = number('rounds', values.rounds, 1, 1000, true)

// Some modules read these limits when they load.
MACHINE_DEFAULTS.tombstoneKeepMs = TOMBSTONE_MS
DIRECTORY_LIMITS.removedKeepMs = TOMBSTONE_MS
DIRECTORY_LIMITS.formerNodesKept = number('former', values.former, 1, 60_000, true)
const { Churn } = await import('./scenario.mjs')

// The first measurement allocates a buffer that would otherwise look like growth.
await measureHeap()
const churn = new Churn()
await churn.form()
console.log('The heap holds three members and their simulated disks. Data includes buffers.')
printRow('members', 'rejoins', 'data kB', 'code kB', 'CPU s')
let [visited, rejoined] = [0, 0]
for (let round = 1; round <= rounds; round++) {
  for (; rejoined < (rejoins * round) / rounds; rejoined++) await churn.rejoin()
  for (; visited < (members * round) / rounds; visited++) await churn.visit()
  await churn.advance(3 * TOMBSTONE_MS)
  const { dataBytes, codeBytes } = await measureHeap()
  const { user, system } = process.cpuUsage()
  const figures = [dataBytes / 1000, codeBytes / 1000, (user + system) / 1e6]
  printRow(visited, rejoined, ...figures.map(Math.round))
}
churn.stop()

function printRow(...cells) {
  console.log(cells.map((cell) => String(cell).padStart(12)).join(''))
}
