/** Non-fatal faults for live processes: stalls, freezes and CPU contention. */
import { type ChildProcess, spawn } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { forkRandom, type Random } from '../../../base/time/random.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import { exponential, lognormal } from '../trace/distributions.js'
import type { LiveHost } from './live-cluster.js'
import type { Fault } from './no-crash.js'

/** Models long garbage collections and synchronous work: p50 0.4 s, p99 4 s. */
const STALL = { medianMs: 400, sigma: 1, maxMs: 20_000 }

/** Stalls each host repeatedly, with a mean gap of `everyMs`. Resolves after the last stall. */
export async function stallAtRandom(
  hosts: readonly LiveHost[],
  { forMs, everyMs }: { readonly forMs: number; readonly everyMs: number },
  random: Random,
  stall: (host: LiveHost, ms: number) => Promise<void>,
): Promise<void> {
  const untilMs = sharedClockMs() + forMs
  const stallRepeatedly = async (host: LiveHost, hostRandom: Random): Promise<void> => {
    const drawGapMs = exponential(hostRandom, everyMs)
    const drawStallMs = lognormal(hostRandom, STALL.medianMs, STALL.sigma)
    for (;;) {
      const waitMs = drawGapMs()
      if (sharedClockMs() + waitMs > untilMs) return
      await sleep(waitMs)
      await stall(host, Math.min(drawStallMs(), STALL.maxMs))
    }
  }
  await Promise.all([sleep(forMs), ...hosts.map((host) => stallRepeatedly(host, forkRandom(random)))])
}

/** Repeatedly freezes the first process for 1 to 10 s, then lets it run for the same time. */
export const freezeObserver: Fault = async (cluster, [first], forMs, random) => {
  const untilMs = sharedClockMs() + forMs
  while (sharedClockMs() < untilMs) {
    const ms = 1000 + 9000 * random()
    await cluster.freeze(first!, ms)
    await sleep(ms)
  }
}

/** A busy loop that ends after its time or when its parent exits. */
const HOG =
  'const parent = process.ppid; while (process.ppid === parent && performance.now() < +process.argv[1]);'
const HOGS_PER_CORE = 4

/** Runs busy processes that compete with the cluster for every core. */
export async function hogProcessors(forMs: number): Promise<void> {
  const hogs: ChildProcess[] = []
  const onExit = (): void => {
    for (const hog of hogs) hog.kill('SIGKILL')
  }
  process.on('exit', onExit)
  try {
    for (let i = 0; i < HOGS_PER_CORE * availableParallelism(); i++)
      hogs.push(spawn(process.execPath, ['-e', HOG, String(forMs)], { stdio: 'ignore' }))
    await sleep(forMs)
  } finally {
    onExit()
    process.off('exit', onExit)
  }
}
