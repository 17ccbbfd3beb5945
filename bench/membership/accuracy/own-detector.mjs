// Installs the package into an empty folder, runs the example of a custom detector twice with one seed, and
// checks that the results are identical. An optional argument names a folder in which to keep the report.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const [kept] = process.argv.slice(2)
const folder = kept === undefined ? mkdtempSync(join(tmpdir(), 'skein-detector-')) : resolve(kept)
const run = (command, words, cwd = folder) =>
  execFileSync(command, words, { cwd, encoding: 'utf8', maxBuffer: 2 ** 28 })
const read = (file) => readFileSync(join(folder, file), 'utf8')

try {
  mkdirSync(folder, { recursive: true })
  const tarball = run('npm', ['pack', '--silent', '--pack-destination', folder], ROOT)
    .trim()
    .split('\n')
    .at(-1)
  writeFileSync(join(folder, 'package.json'), '{}')
  run('npm', ['install', '--silent', '--prefer-offline', `./${tarball}`])
  cpSync(join(folder, 'node_modules/skein/examples/accuracy'), folder, { recursive: true })
  const play = (...flags) =>
    run('npx', [
      '--no',
      'skein',
      'accuracy',
      '--detectors',
      './peak.mjs',
      '--scenarios',
      'S1,./office.json',
      '--seed',
      '5',
      ...flags,
    ])
  console.log(play('--csv', 'first.csv', '--report', 'peak.html'))
  play('--csv', 'second.csv')
  const isSame = read('first.csv') === read('second.csv')
  const points = read('first.csv')
    .split('\n')
    .filter((row) => row.includes(',peak,')).length
  const lines = read('peak.mjs').trim().split('\n').length
  console.log(
    `a detector of ${lines} lines, ${points} points; the second run has ${isSame ? 'the same' : 'other'} bytes`,
  )
  process.exitCode = isSame && points > 0 ? 0 : 1
} finally {
  if (kept === undefined) rmSync(folder, { recursive: true })
}
