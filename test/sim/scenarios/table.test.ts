import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { OUT_OF_SCOPE } from './out-of-scope.js'

const TESTS = fileURLToPath(new URL('../../', import.meta.url))
const ROWS = Array.from({ length: 105 }, (_, i) => i + 1)

/** Numbers at the beginning of titles, as `#45 ...`, from the test files themselves. */
function played(): number[] {
  const files = readdirSync(TESTS, { recursive: true, encoding: 'utf8' }).filter((f) =>
    f.endsWith('.test.ts'),
  )
  return files.flatMap((file) =>
    [...readFileSync(join(TESTS, file), 'utf8').matchAll(/\(\s*['"`]#(\d+) /g)].map((match) =>
      Number(match[1]),
    ),
  )
}

it('every numbered scenario has exactly one test, or a reason to have none', () => {
  const claimed = [...played(), ...Object.keys(OUT_OF_SCOPE).map(Number)].sort((a, b) => a - b)
  expect(claimed).toEqual(ROWS)
})
