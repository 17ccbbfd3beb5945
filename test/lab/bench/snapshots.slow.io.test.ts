/** `npm run bench -- snapshots`, a small one: the same kills, damages and losses of power. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'

const MAIN = fileURLToPath(new URL('../../../bench/services/snapshots/main.mjs', import.meta.url))
/** Nothing here is about how fast a disk syncs. */
const FOLDER = existsSync('/dev/shm') ? '/dev/shm' : tmpdir()

it('whatever happens while snapshots are written, the last complete one is restored', () => {
  const { stdout, stderr, status } = spawnSync(
    process.execPath,
    [MAIN, '--json', '--kills', '10', '--folder', FOLDER],
    { encoding: 'utf8', timeout: 240_000 },
  )
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  const results = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  const whole = { lost: 0, corrupt: 0, faults: 0 }
  expect(results).toEqual([
    expect.objectContaining({ case: 'killed', kills: 10, ...whole }),
    expect.objectContaining({ case: 'damaged', ...whole }),
    expect.objectContaining({ case: 'powerLost', ...whole }),
  ])
  expect(results[1].damaged).toBeGreaterThan(500)
  expect(results[2].moments).toBeGreaterThan(100)
})
