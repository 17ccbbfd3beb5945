/** Watching the clock replaces globals, so it runs in a child process. */
import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'

const built = (path: string) => JSON.stringify(new URL(`../../../dist/lab/${path}`, import.meta.url))

const PROGRAM = `
import assert from 'node:assert/strict'
import { performance } from 'node:perf_hooks'
import { hrtime, uptime } from 'node:process'
import { sharedClockMs } from ${built('live/shared-clock.js')}
import { watchClockReads } from ${built('load/dilation/clock-reads.js')}
const reads = []
watchClockReads((isByProgram) => reads.push(isByProgram() ? 'program' : 'skein'))
for (const time of [Date.now(), new Date(), performance.now(), hrtime()[0], hrtime.bigint(), uptime()]) assert(time > 0)
sharedClockMs()
class Day extends Date {}
assert(new Day(5) instanceof Day)
assert.deepEqual(structuredClone(new Date(5)), new Date(5))
assert.equal(new Date(5).constructor, Date)
assert.equal(typeof Date(), 'string')
console.log(JSON.stringify(reads))`

it("sees every clock, tells skein's reads apart, and leaves dates intact", () => {
  const printed = execFileSync(process.execPath, ['--input-type=module', '--eval', PROGRAM])
  expect(JSON.parse(`${printed}`)).toEqual([...new Array(6).fill('program'), 'skein'])
})
