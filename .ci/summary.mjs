// Prints the failures and totals of a CI run: `node summary.mjs FOLDER`. Exits with 1 if anything failed.
// The folder has NAME.status (an exit code) for each step, and NAME.json (vitest's report) for each test step.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, join, relative } from 'node:path'

const DETAILED_FAILURES_MAX = 20
const LINES_PER_FAILURE = 6
/** Twice the guideline for a quick file, because files share the cores. */
const QUICK_FILE_MS_MAX = 5000

const folder = process.argv[2]
const counts = { passed: 0, skipped: 0, known: 0 }
const failures = []

for (const file of readdirSync(folder).filter((name) => name.endsWith('.status'))) {
  countStep(basename(file, '.status'), readFileSync(join(folder, file), 'utf8').trim())
}
// Repeated here because a log viewer may show only the end of a long log.
for (const { title, message } of failures.slice(0, DETAILED_FAILURES_MAX)) {
  console.log(`FAILED ${title}`)
  const lines = message.split('\n').filter((line) => !/^\s+at .*node_modules/.test(line))
  for (const line of lines.slice(0, LINES_PER_FAILURE)) console.log(`  ${line.slice(0, 300)}`)
}
if (failures.length > DETAILED_FAILURES_MAX)
  console.log(`and ${failures.length - DETAILED_FAILURES_MAX} more`)
if (counts.known > 0) console.log(`Known failures, not counted below: ${counts.known}`)
const skipped = counts.skipped > 0 ? `, ${counts.skipped} skipped` : ''
console.log(`${counts.passed} passed, ${failures.length} failed${skipped}`)
process.exitCode = failures.length > 0 ? 1 : 0

function countStep(step, status) {
  const report = join(folder, `${step}.json`)
  const failuresBefore = failures.length
  if (existsSync(report)) countReport(step, status, report)
  else if (status === '0') counts.passed++
  // Vitest also fails without a failed test, for example on an unhandled rejection.
  if (status !== '0' && failures.length === failuresBefore)
    failures.push({ title: step, message: `exit status: ${status}; see its output above` })
}

function countReport(step, status, report) {
  try {
    for (const file of JSON.parse(readFileSync(report, 'utf8')).testResults) countFile(step, file)
  } catch (error) {
    failures.push({ title: step, message: `exit status: ${status}; no readable report (${error.message})` })
  }
}

function countFile(step, { name, status, message, startTime, endTime, assertionResults: tests }) {
  const title = `${step}: ${relative('.', name)}`
  if (step === 'quick' && endTime - startTime > QUICK_FILE_MS_MAX)
    console.log(
      `SLOW ${title} took ${Math.round((endTime - startTime) / 1000)} s; shorten it, or mark it .slow`,
    )
  for (const test of tests) {
    if (test.status === 'failed')
      failures.push({ title: `${title} > ${test.fullName}`, message: test.failureMessages.join('\n') })
    else if (test.title.startsWith('known failure:')) counts.known++
    else if (test.status === 'passed') counts.passed++
    else counts.skipped++
  }
  // The file could not be loaded, or one of its hooks failed.
  if (status === 'failed' && !tests.some((test) => test.status === 'failed'))
    failures.push({ title, message })
}
