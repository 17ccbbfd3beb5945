/** CI must not report a broken run as passed, or lose a test that was renamed. */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { folderForTest } from '../../support/folders.js'
import { ROOT } from './tree.js'

function summarize(files: Record<string, string>) {
  const folder = folderForTest()
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  const { status, stdout } = spawnSync(process.execPath, [join(ROOT, '.ci/summary.mjs'), folder], {
    encoding: 'utf8',
  })
  return { status, lines: stdout.trim().split('\n') }
}

/** Vitest's report of one file. `tests` maps titles to statuses. */
function report(status: string, tests: Record<string, string>, endTime = 0): string {
  const assertionResults = Object.entries(tests).map(([title, status]) => ({
    title,
    status,
    failureMessages: [],
  }))
  return JSON.stringify({
    testResults: [{ name: 'a.test.ts', status, message: '', startTime: 0, endTime, assertionResults }],
  })
}

test('known failures count neither as passed nor as skipped', () => {
  const json = report('passed', { a: 'passed', b: 'skipped', 'known failure: c': 'skipped' })
  expect(summarize({ 'lint.status': '0', 'unit.status': '0', 'unit.json': json })).toEqual({
    status: 0,
    lines: ['Known failures, not counted below: 1', '2 passed, 0 failed, 1 skipped'],
  })
})

test.each<[string, Record<string, string>]>([
  ['an interrupted step', { 'a.status': 'interrupted' }],
  ['a missing report', { 'a.status': '0', 'a.json': '' }],
  ['a failed test', { 'a.status': '1', 'a.json': report('failed', { a: 'failed' }) }],
  ['a file that does not load', { 'a.status': '1', 'a.json': report('failed', {}) }],
  ['an error outside any test', { 'a.status': '1', 'a.json': report('passed', {}) }],
])('%s counts as one failure', (_, files) => {
  const { status, lines } = summarize(files)
  expect([status, lines.at(-1)]).toEqual([1, '0 passed, 1 failed'])
})

test('a long file of the quick suite is named, but does not fail', () => {
  const json = report('passed', { a: 'passed' }, 12_000)
  expect(summarize({ 'quick.status': '0', 'quick.json': json, 'io.status': '0', 'io.json': json })).toEqual({
    status: 0,
    lines: [expect.stringMatching(/^SLOW quick: a.test.ts took 12 s/), '2 passed, 0 failed'],
  })
})

test('every file in .ci/version-tests.txt exists', () => {
  const paths = readFileSync(join(ROOT, '.ci/version-tests.txt'), 'utf8').match(/^test\/.*/gm)
  expect(paths?.filter((path) => !existsSync(join(ROOT, path)))).toEqual([])
})
