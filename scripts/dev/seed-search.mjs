// Searches for new bugs by simulating clusters with random seeds: `npm run search [-- SEEDS]`, 200 by
// default. Prints each command, so that a failure can be replayed. Exits with 1 if a rule is violated.
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const CLI = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
/**
 * [scenario, nodes, share of the seeds]. Replication, formation and gossip change behaviour at 10, 16 and 32
 * members. Larger clusters are slower to simulate, so they get fewer seeds.
 */
const SEARCHES = [
  ['swarm', '3..9', 1],
  ['units', '3..9', 1],
  ['operations', '3..9', 1],
  ['sustained-churn', '3..9', 0.5],
  ['mixed', '3..7', 0.5],
  ['upgrades', '3..7', 0.5],
  ['margins', '3..7', 0.5],
  ['defaults', '1..5', 0.5],
  ['ambush', '3..5', 1],
  ['thresholds', '4..9', 1],
  ['units', '11..17', 0.1],
  ['swarm', '16..22', 0.1],
  ['swarm', '33..36', 0.05],
]
const seeds = Number(process.argv[2] ?? 200)
if (!Number.isInteger(seeds) || seeds < 1) {
  console.error(`search: the number of seeds must be a positive integer, not "${process.argv[2]}"`)
  process.exit(2)
}
let status = 0
for (const [scenario, nodes, share] of SEARCHES) {
  const first = 1_000_000 + Math.floor(Math.random() * 1e9)
  const words = [
    'simulate',
    '--scenario',
    scenario,
    '--nodes',
    nodes,
    '--first-seed',
    `${first}`,
    '--seeds',
    `${Math.ceil(seeds * share)}`,
  ]
  console.log(`skein ${words.join(' ')}`)
  const ended = spawnSync(process.execPath, [CLI, ...words], { stdio: 'inherit' })
  status ||= ended.status ?? 1
}
process.exit(status)
