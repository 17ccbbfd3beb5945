// Looks for faults that nobody knows yet: random clusters from seeds that were never tried. Their numbers are printed, and whatever breaks a rule can
// be run again by them. `npm run search [-- SEEDS]`, 200 of each scenario by default. Exit code 1 when a rule was broken.
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const CLI = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
/** Copies, founding and gossip go other ways from 10, 16 and 32 members on. Those runs take longer, so there are fewer of them. */
const SEARCHES = [
  ['swarm', '3..9', 1],
  ['units', '3..9', 1],
  ['units', '11..17', 0.1],
  ['swarm', '16..22', 0.1],
  ['swarm', '33..36', 0.05],
]
const seeds = Number(process.argv[2] ?? 200)
if (!Number.isInteger(seeds) || seeds < 1) {
  console.error(`search: ${process.argv[2]} is no number of seeds`)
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
