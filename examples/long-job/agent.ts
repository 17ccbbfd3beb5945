/**
 * A worker process that hosts one part of the job, and reports progress as JSON lines.
 *
 * `host` ties the part to this nodeId. After a crash, the next process with that nodeId resumes from the last
 * snapshot.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster } from 'skein'
import type { AgentLine, AgentOptions } from './fleet.js'
import { create, type Part, restore, snapshot, step } from './job.js'

/** Slows each step down, to simulate real work. */
const STEP_MS = 20

const { nodeId, part, seed, steps, dataDir, seeds } = JSON.parse(process.argv[2] as string) as AgentOptions

function tell(line: AgentLine): void {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}

process.stdin.on('end', () => process.exit()).resume()

const cluster = await joinCluster({
  name: 'long-job',
  listen: '127.0.0.1:0',
  nodeId,
  dataDir,
  ...(seeds.length > 0 && { seeds }),
  // The default stableAfterMs of 20 s lets a killed or paused agent return before it is downed.
  heartbeat: { intervalMs: 200, acceptablePauseMs: 800, stalledAfterMs: 600 },
})
const { host, port } = cluster.self.address
tell({ type: 'up', address: `${host}:${port}` })

cluster.host<{ part: Part }>(`part-${part}`, {
  intervalMs: 500,
  create: () => ({ part: create(seed, part) }),
  snapshot: (state) => snapshot(state.part),
  restore: (bytes) => ({ part: restore(bytes) }),
  async run(state, context) {
    tell({ type: 'from', step: state.part.step })
    while (state.part.step < steps) {
      await context.ready()
      state.part = step(state.part)
      tell({ type: 'step', step: state.part.step })
      await sleep(STEP_MS)
    }
    tell({ type: 'done', digest: state.part.digest })
  },
})
