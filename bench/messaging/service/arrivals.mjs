// The arrivals of an open loop. The parent process writes them to the gateway's standard input, and never waits
// for the gateway. Each carries the time at which it was written. A latency therefore includes any wait for a
// busy gateway, but not the error of the timer.
import { setImmediate as nextTurn } from 'node:timers/promises'

/** Arrivals within this time share a write, which bounds the CPU time that the parent takes from the stacks. */
const SLEEP_MICROS_MIN = 200

/** The system's monotonic clock, which all processes share. */
export const nowMicros = () => Number(process.hrtime.bigint()) / 1000

/** Writes a Poisson process of `count` arrivals, at `rate` per second. */
export async function writeArrivals(stream, rate, count) {
  const cell = new Int32Array(new SharedArrayBuffer(4))
  const gap = () => (-1e6 * Math.log(1 - Math.random())) / rate
  let dueMicros = nowMicros() + gap()
  for (let left = count; left > 0; ) {
    // A timer has a resolution of 1 ms.
    Atomics.wait(cell, 0, 0, Math.max(SLEEP_MICROS_MIN, dueMicros - nowMicros()) / 1000)
    const atMicros = nowMicros()
    let due = 0
    for (; due < left && dueMicros <= atMicros; due++) dueMicros += gap()
    left -= due
    if (due > 0) stream.write(`${due} ${Math.round(nowMicros())}\n`)
    if (stream.writableLength > 0) await nextTurn()
  }
}

export function readArrivals(stream, onArrival) {
  let partial = ''
  stream.setEncoding('latin1').on('data', (chunk) => {
    const lines = `${partial}${chunk}`.split('\n')
    partial = lines.pop()
    for (const line of lines) {
      const [count, atMicros] = line.split(' ').map(Number)
      for (let i = 0; i < count; i++) onArrival(atMicros)
    }
  })
}
