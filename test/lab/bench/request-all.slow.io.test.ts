/** `npm run bench -- request-all` with a small cluster. Its exit code judges a time, so the test ignores it. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'

const MAIN = fileURLToPath(new URL('../../../bench/messaging/request-all/main.mjs', import.meta.url))

it('the benchmark forms its cluster, kills a member and reports the round', () => {
  const { stdout, stderr } = spawnSync(
    process.execPath,
    [MAIN, '--nodes', '8', '--killed', '1', '--rounds', '1'],
    {
      encoding: 'utf8',
      timeout: 240_000,
    },
  )
  expect(stdout, stderr).toMatch(/7 answers within 1000 ms, and 1 reasons: in [01] of 1 rounds/)
})
