/** Calls leave no garbage in the old generation, even after a burst ("Allocation" in data-lanes.md). */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const PROGRAM = fileURLToPath(new URL('../fixtures/after-burst.mjs', import.meta.url))
/** V8 pretenures only once the young generation has its full size. A full collection would hide the growth. */
const HEAP = ['--min-semi-space-size=16', '--max-semi-space-size=16', '--initial-old-space-size=500']
const NO_PRETENURING = ['--no-allocation-site-pretenuring']

// Each limit is well below what a call leaves if its objects are promoted. Compiled code accounts for some.
it.each([
  ['request', 80, []],
  ['entity', 450, []],
  ['span', 450, NO_PRETENURING],
  ['requestAll', 1000, NO_PRETENURING],
  ['lock', 1600, NO_PRETENURING],
  ['nestjs', 1000, NO_PRETENURING],
])('each %s adds less than %i bytes to the old generation', async (kind, bytesMax, flags) => {
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--expose-gc',
    ...HEAP,
    ...flags,
    PROGRAM,
    kind,
  ])
  expect(Number.parseInt(stdout, 10)).toBeLessThan(bytesMax)
})
