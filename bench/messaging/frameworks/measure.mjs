// Measurement loops that the workers share.
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../../lib/statistics.mjs'

export const PAYLOAD = { text: 'x'.repeat(100) }

/** Imports an entry of skein by path, because bench/ is a separate package. */
export const skein = (entry = 'index') =>
  import(new URL(`../../../dist/entries/${entry}.js`, import.meta.url))

/** Options for a node that joins the one at the first of `ports`. */
export async function nodeOptions(ports, index) {
  const [seed, listen] = [ports[0], ports[index]].map((port) => `127.0.0.1:${port}`)
  return { name: 'bench', listen, seeds: [seed], unixSockets: false }
}

/** The median latency of sequential calls, in µs. */
export async function latencyOf(call, forMs) {
  const taken = []
  for (const endMs = performance.now() + forMs; performance.now() < endMs; ) {
    const startMs = performance.now()
    await call()
    taken.push(performance.now() - startMs)
  }
  return 1000 * median(taken)
}

/** Throughput with `atOnce` calls in flight. */
export async function rateOf(call, forMs, atOnce) {
  const startMs = performance.now()
  let count = 0
  const loop = async () => {
    for (; performance.now() < startMs + forMs; count += 1) await call()
  }
  await Promise.all(Array.from({ length: atOnce }, loop))
  return { count, perSecond: (1000 * count) / (performance.now() - startMs) }
}

/** Open-loop load: starts calls at a fixed rate. Each call needs its own timeout. */
export async function paced(call, perSecond, forMs) {
  const outcome = { calls: 0, failed: 0, slow: 0, longestMs: 0 }
  const one = async () => {
    const startMs = performance.now()
    await call().catch(() => outcome.failed++)
    const tookMs = performance.now() - startMs
    outcome.longestMs = Math.max(outcome.longestMs, Math.round(tookMs))
    if (tookMs > 1000) outcome.slow += 1
  }
  const calls = []
  for (const startMs = performance.now(); calls.length < (perSecond * forMs) / 1000; await sleep(1))
    while (calls.length < (perSecond * Math.min(forMs, performance.now() - startMs)) / 1000) calls.push(one())
  await Promise.all(calls)
  return { ...outcome, calls: calls.length }
}

export function block(forMs) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs)
}
