/**
 * Keeps all machines at one clock rate. If the factor may vary, it follows the time that the node processes take
 * to answer a ping. So a burst of work gets a high factor, and a wait for a timer does not.
 */
import { sharedClockMs } from '../../live/shared-clock.js'
import type { LoadCluster, LoadHost } from '../load-cluster.js'
import type { Environment } from '../machines/environment.js'
import { pacedFactor } from './factor.js'

const PACE_EVERY_MS = 50
/** A constant rate is repeated too, because the machines' clocks drift apart. */
const REPEAT_EVERY_MS = 1000

/** Must be called before the first process starts. Returns undefined for a test in real time. */
export function startPacing(cluster: LoadCluster, environment: Environment): NodeJS.Timeout | undefined {
  const { time } = cluster
  const { min, max } = time.dilation
  if (max === 1) return undefined
  const setFactor = (factor: number): void => {
    time.setFactor(factor)
    environment.setClock(time.rate, max)
  }
  setFactor(max)
  if (min === max) return setInterval(setFactor, REPEAT_EVERY_MS, max)
  const pingedMs = new Map<LoadHost, number>()
  const ping = (host: LoadHost): number => {
    const nowMs = sharedClockMs()
    if (!pingedMs.has(host)) {
      pingedMs.set(host, nowMs)
      // The running scenario reports a failure.
      const answered = () => pingedMs.delete(host)
      host.process
        .ask({ cmd: 'ping' }, time.longestRealMs(cluster.deadline.timeoutMs))
        .then(answered, answered)
    }
    return nowMs - pingedMs.get(host)!
  }
  return setInterval(() => {
    const waitsMs = cluster.hosts.filter(({ isStopped }) => !isStopped).map(ping)
    setFactor(pacedFactor(time.rate.factor, Math.max(0, ...waitsMs), time.dilation))
  }, PACE_EVERY_MS)
}
