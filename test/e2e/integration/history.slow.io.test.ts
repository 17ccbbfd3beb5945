/** A short run of the history benchmark: five real processes through a partition, a pause and a crash. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { noHostNetwork } from '../../../src/lab/live/host-network.js'

const MAIN = fileURLToPath(new URL('../../../bench/scenarios/history/main.mjs', import.meta.url))
const isPossible = noHostNetwork() === undefined || process.env['SKEIN_CI'] === '1'

test.runIf(isPossible)(
  'no acknowledged write is lost, and no lock has two holders',
  { timeout: 600_000 },
  async ({ signal }) => {
    const { stdout } = await promisify(execFile)(process.execPath, [MAIN, '--entities', '20'], { signal })
    const result = JSON.parse(stdout.trim().split('\n').at(-1)!)
    expect(result).toMatchObject({ lostWrites: 0, staleReads: 0, unreadable: 0, doubleHolders: 0 })
    expect(result.writes).toBeGreaterThan(40)
  },
)
