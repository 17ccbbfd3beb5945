// Measures the figures of the manual, and rewrites the marked blocks of its pages.
import { fileURLToPath } from 'node:url'
import { list, readFlags, usageError } from '../../lib/flags.mjs'
import { install } from '../../lib/install.mjs'
import { lastMeasurement, measure } from './measure.mjs'
import { writeFigures } from './pages.mjs'
import { figuresOf, SECTIONS } from './sections.mjs'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const NAMES = Object.keys(SECTIONS)
const HELP = `usage: npm run bench -- figures [options]

  --only <list>  these sections (default: all)
  --skip <list>  not these sections
  --write        write each section into its pages as soon as it is measured
  --reuse        format the last results in bench/results/figures, without measuring
  --smoke        check the sections with tiny runs, whose figures cannot be written

Sections, with their duration on two cores:
${NAMES.map((name) => `  ${name.padEnd(16)}${`${SECTIONS[name].seconds} s`.padStart(6)}  ${SECTIONS[name].page}`).join('\n')}

A section that fails keeps its old figures. The others still run, and the exit code is 1.
`
const flags = readFlags(
  process.argv.slice(2),
  {
    only: { type: 'string', default: NAMES.join() },
    skip: { type: 'string' },
    write: { type: 'boolean' },
    reuse: { type: 'boolean' },
    smoke: { type: 'boolean' },
  },
  HELP,
)
if (flags.smoke && flags.write) usageError('a smoke run is not a measurement: omit --smoke or --write')
const skipped = flags.skip === undefined ? [] : list('skip', flags.skip, NAMES)
const names = list('only', flags.only, NAMES).filter((name) => !skipped.includes(name))

install()
const failed = []
for (const name of names) {
  const beganMs = performance.now()
  console.log(`\n## ${name}\n`)
  try {
    const measurement = flags.reuse ? lastMeasurement(name, flags) : measure(name, SECTIONS[name], flags)
    const figures = await figuresOf(name, measurement)
    for (const { block, text } of figures) if (block !== undefined) console.log(`${text.trim()}\n`)
    if (flags.write) writeFigures(ROOT, figures)
    console.error(`bench: ${name} took ${Math.round((performance.now() - beganMs) / 1000)} s`)
  } catch (error) {
    failed.push(name)
    console.error(`bench: ${name} failed: ${error.message}`)
  }
}
if (failed.length > 0) {
  console.error(`bench: some sections failed. Repeat them with --only ${failed}`)
  process.exitCode = 1
}
