/** A test cluster works under fake timers. `test/package/install/loaders` checks those of Jest. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { ROOT } from '../../repo/source/tree.js'
import { folderForTest } from '../../support/folders.js'
import { MOMENTS, suiteOf } from './suite.js'

const VITEST_CONFIG = `export default {
  test: { globals: true, testTimeout: 120_000, server: { deps: { external: [/dist/, /scenario/] } } },
}`

function expectToPass(code: string, ...args: string[]): void {
  const cwd = folderForTest()
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(ROOT, join(cwd, 'node_modules/skein'))
  writeFileSync(join(cwd, 'vitest.config.mjs'), VITEST_CONFIG)
  writeFileSync(join(cwd, 'a.test.mjs'), code)
  const options = { cwd, encoding: 'utf8', timeout: 150_000 } as const
  const { status, stdout, stderr } = spawnSync(process.execPath, [...args, 'a.test.mjs'], options)
  expect(status, stdout + stderr).toBe(0)
}

describe.each(MOMENTS)('with fake timers installed %s skein loads', (moment) => {
  test('a cluster runs under node:test', () => {
    const suite = suiteOf(moment, 'mock.timers.enable()', 'await import')
    expectToPass(`import { mock, test } from 'node:test'\n${suite}`)
  })

  test('a cluster runs under Vitest', () => {
    const suite = suiteOf(moment, 'vi.useFakeTimers()', 'await import')
    expectToPass(suite, join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run')
  })
})
