/**
 * Runs one job on its engine: A replays heartbeats, B simulates clusters, and C runs live processes. Engines
 * are imported lazily because they are large.
 */
import type { Engine, EngineName, Reporter } from '../../accuracy/result.js'
import type { Job } from './jobs.js'

const ENGINES: Readonly<Record<EngineName, () => Promise<Engine>>> = {
  A: async () => (await import('../../accuracy/replay/engine.js')).replayEngine,
  B: async () => (await import('../../accuracy/protocols/engine.js')).protocolEngine,
  C: async () => (await import('../../accuracy/live/engine.js')).liveEngine,
}

export async function runJob(job: Job, reporter: Reporter): Promise<void> {
  if ('trace' in job) {
    const { replayTrace } = await import('../../accuracy/replay/engine.js')
    return replayTrace(job.trace, job, reporter)
  }
  const engine = await ENGINES[job.engine]()
  await engine(job.options, reporter)
}

/** Lists the detectors and protocols that each engine supports. */
export async function detectorNames(): Promise<Readonly<Record<EngineName, readonly string[]>>> {
  const { DETECTORS } = await import('../../detectors/catalogue.js')
  const { PROTOCOLS, SKEIN } = await import('../../accuracy/protocols/protocols.js')
  return { A: DETECTORS.map(({ name }) => name), B: PROTOCOLS.map(({ name }) => name), C: [SKEIN.name] }
}
