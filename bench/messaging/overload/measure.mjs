// Offers load to one service. Arrivals are a Poisson process, and do not wait for responses.
import { setTimeout as sleep } from 'node:timers/promises'

export const TIMEOUT_MS = 1000
const CALM_LOAD = 0.5
/** Service is normal if every request is answered within this time. */
const NORMAL_MS = 100

/** The responses per second with 16 requests in flight. */
export async function capacityOf(call, durationMs) {
  await call(30_000)
  const startMs = performance.now()
  let count = 0
  const loop = async () => {
    for (; performance.now() - startMs < durationMs; count += 1) await call(30_000)
  }
  await Promise.all(Array.from({ length: 16 }, loop))
  return (1000 * count) / (performance.now() - startMs)
}

/** Returns a promise for each request. Its times count from the start of this phase. */
async function offer(call, perSecond, durationMs) {
  const startMs = performance.now()
  const nowMs = () => performance.now() - startMs
  const requests = []
  for (let dueMs = 0; dueMs < durationMs; dueMs += (-1000 * Math.log(1 - Math.random())) / perSecond) {
    if (dueMs > nowMs()) await sleep(dueMs - nowMs())
    // A client that has fallen behind must still read its responses.
    else if (requests.length % 16 === 0) await new Promise(setImmediate)
    const sentMs = nowMs()
    const ended = (code) => ({ code, sentMs, endedMs: nowMs(), tookMs: nowMs() - sentMs })
    requests.push(
      call(TIMEOUT_MS).then(
        () => ended(),
        ({ code }) => ended(code),
      ),
    )
  }
  return requests
}

/** Offers `load` times the capacity, and then half the capacity for `calmMs`. */
export async function runAt(call, capacity, load, durationMs, calmMs) {
  const phases = [
    await offer(call, load * capacity, durationMs),
    await offer(call, CALM_LOAD * capacity, calmMs),
  ]
  const [loaded, calm] = await Promise.all(phases.map((requests) => Promise.all(requests)))
  // During the first timeout, even a queue that never sheds responds in time.
  const steady = loaded.filter(({ endedMs }) => endedMs >= TIMEOUT_MS && endedMs < durationMs)
  const share = (isCounted) => (1000 * steady.filter(isCounted).length) / (durationMs - TIMEOUT_MS) / capacity
  const refusalsMs = steady.filter(({ code }) => code === 'ERR_SKEIN_BUSY').map(({ tookMs }) => tookMs)
  const lastBad = calm.findLast(({ code, tookMs }) => code !== undefined || tookMs > NORMAL_MS)
  return {
    load,
    timely: share(({ code, tookMs }) => code === undefined && tookMs <= TIMEOUT_MS),
    timedOut: share(({ code }) => code === 'ERR_SKEIN_TIMEOUT'),
    refusalMs: refusalsMs.sort((a, b) => a - b)[refusalsMs.length >> 1],
    recoveryMs: calmMs === 0 ? undefined : (lastBad?.sentMs ?? 0),
  }
}
