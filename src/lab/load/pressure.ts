/** Scenarios in which nothing breaks, and the nodes get less of the processors than they would take. */
import { CpuHogs } from '../live/cpu-hogs.js'
import { CpuQuota } from '../live/cpu-quota.js'
import { sharedClockMs } from '../live/shared-clock.js'
import { allUp, type LoadTest } from './load-test.js'
import type { ViewResult } from './result.js'
import type { Scenario } from './scenarios.js'

type Of<K extends Scenario['kind']> = Extract<Scenario, { kind: K }>

/** How long is measured what the nodes need while nothing happens. */
export const NEED_MS = 10_000

/** Nobody is to be unreachable for it. Timed from their end. */
export function hogs(test: LoadTest, { count, forMs }: Of<'hogs'>): Promise<ViewResult> {
  const { cluster } = test
  return test.measure(async () => {
    await cluster.expect(() => allUp(cluster.uids))
    const busy = new CpuHogs(count, forMs)
    try {
      await test.sleep(forMs)
    } finally {
      busy.close()
    }
    return { atMs: sharedClockMs() }
  })
}

/** Of all nodes together. Nobody is to be unreachable for it. Timed from its end. */
export function quota(test: LoadTest, { share, forMs }: Of<'quota'>): Promise<ViewResult> {
  const { cluster } = test
  return test.measure(async () => {
    await test.sleep(NEED_MS)
    const costs = (await cluster.collect()).map(({ collected }) => collected.costs)
    const cores = costs.reduce((sum, { cpuMs, elapsedMs }) => sum + cpuMs / elapsedMs, 0)
    await cluster.begin()
    await cluster.expect(() => allUp(cluster.uids))
    const limited = new CpuQuota(
      cluster.hosts.map(({ process }) => process.pid!),
      share * cores,
    )
    try {
      await test.sleep(forMs)
    } finally {
      limited.close()
    }
    const [needed, given] = [cores, share * cores].map((part) => `${(100 * part).toFixed(1)} %`)
    return { atMs: sharedClockMs(), remark: `the nodes had ${given} of a core, and needed ${needed}` }
  })
}
