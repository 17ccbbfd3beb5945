// Runs the command of a section, and keeps its output in bench/results/figures.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { argumentsOf } from '../../catalog.mjs'
import { describeMachine } from '../../lib/machine.mjs'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const RESULTS = `${ROOT}bench/results/figures`
const OUTPUT_FILE = `${RESULTS}/output.tmp`
const OUTPUT_FLAGS = { text: [], lines: ['--json'], file: ['--json', OUTPUT_FILE] }
/** A run has hung if it takes this many times as long as expected. */
const TIMEOUT_FACTOR = 3

const pathOf = (name, smoke) => `${RESULTS}/${name}${smoke ? '.smoke' : ''}.json`

export function measure(name, section, { smoke }) {
  const { needs = [], runs = 1 } = section
  const missing = needs.filter((program) => spawnSync(program, ['--version']).error !== undefined)
  if (missing.length > 0) throw new Error(`install ${missing.join(' and ')} first`)
  mkdirSync(RESULTS, { recursive: true })
  const command = smoke && section.smoke ? withFlags(section.command, section.smoke) : section.command
  const measurement = {
    command,
    version: JSON.parse(readFileSync(`${ROOT}package.json`, 'utf8')).version,
    machine: describeMachine(),
    outputs: Array.from({ length: smoke ? 1 : runs }, () => run(command, section)),
  }
  writeFileSync(pathOf(name, smoke), `${JSON.stringify(measurement, null, 1)}\n`)
  return measurement
}

export function lastMeasurement(name, { smoke }) {
  if (!existsSync(pathOf(name, smoke))) throw new Error('there are no results yet: run it without --reuse')
  return JSON.parse(readFileSync(pathOf(name, smoke), 'utf8'))
}

/** Replaces flags instead of repeating them, because `--scenario` accumulates. */
function withFlags(command, flags) {
  const replaced = new RegExp(` (${flags.match(/--\S+/g).join('|')}) \\S+`, 'g')
  return `${command.replace(replaced, '')} ${flags}`
}

function run(command, { seconds, runs = 1, output = 'lines', showsFailures }) {
  const [program, name, ...flags] = command.replaceAll("'", '').split(' ')
  const start = program === 'skein' ? ['dist/cli/main.js', name] : argumentsOf(name)
  const timeoutSeconds = Math.ceil((TIMEOUT_FACTOR * seconds) / runs)
  const args = [...start, ...flags, ...OUTPUT_FLAGS[output]]
  const { status, signal, error, stdout } = spawnSync(process.execPath, args, {
    cwd: ROOT,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: 1000 * timeoutSeconds,
    maxBuffer: 2 ** 26,
  })
  if (error?.code === 'ETIMEDOUT') throw new Error(`"${command}" took over ${timeoutSeconds} s\n${stdout}`)
  if (error !== undefined) throw error
  if (status !== 0 && !(status === 1 && showsFailures && stdout !== ''))
    throw new Error(`"${command}" ended with ${signal ?? status}\n${stdout}`)
  if (output === 'file') return JSON.parse(readFileSync(OUTPUT_FILE, 'utf8'))
  const text = stdout.trim()
  return output === 'text' ? text : text.split('\n').map((line) => JSON.parse(line))
}
