// Prints "passed failed" of vitest's JSON record: `node count-tests.mjs RECORD EXIT_CODE`. What failed goes to standard error, with the
// beginning of its message: whoever sees only the end of a long log has to find it there.
// A file that could not be loaded has no tests and counts as one failure, and so does whatever else made the run fail.
import { readFileSync } from 'node:fs'
import { relative } from 'node:path'

const TOLD_MAX = 8
const LINES_MAX = 6

const [record, exitCode] = process.argv.slice(2)
const { numPassedTests, testResults } = JSON.parse(readFileSync(record, 'utf8'))

function failuresOf({ name, status, message, assertionResults }) {
  const file = relative('.', name)
  const tests = assertionResults.filter((test) => test.status === 'failed')
  if (status === 'failed' && tests.length === 0) return [{ what: file, why: message }]
  return tests.map((test) => ({ what: `${file} > ${test.fullName}`, why: test.failureMessages.join('\n') }))
}

const failures = testResults.flatMap(failuresOf)
if (failures.length === 0 && exitCode !== '0')
  failures.push({ what: `vitest ended with ${exitCode}`, why: 'no test failed: look for "Unhandled" above' })
for (const { what, why } of failures.slice(0, TOLD_MAX)) {
  const lines = why.split('\n').filter((line) => !line.includes('node_modules'))
  console.error(`FAILED ${what}`)
  for (const line of lines.slice(0, LINES_MAX)) console.error(`  ${line.slice(0, 300)}`)
}
if (failures.length > TOLD_MAX) console.error(`and ${failures.length - TOLD_MAX} more`)
console.log(numPassedTests, failures.length)
