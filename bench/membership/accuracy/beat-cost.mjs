// Measures the time and allocations per heartbeat in the native failure detector. Needs g++.
import { spawnSync } from 'node:child_process'
import { buildBeatCost } from '../../lib/build-cpp.mjs'

const { status } = spawnSync(buildBeatCost(), { stdio: 'inherit' })
process.exitCode = status ?? 1
