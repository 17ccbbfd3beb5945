// What one beat costs the native detector of a live node, and what it allocates. Needs g++.
//   node bench/membership/accuracy/beat-cost.mjs
import { spawnSync } from 'node:child_process'
import { buildBeatCost } from '../../messaging/transport/raw/build.mjs'

const { status } = spawnSync(buildBeatCost(), { stdio: 'inherit' })
process.exitCode = status ?? 1
