// Runs `skein load` of one checkout, and keeps its results however it ends.
import { createInterface } from 'node:readline'
import { launch } from '../../lib/launch.mjs'

export const CLI = 'dist/cli/main.js'
/** The time that a timed-out run gets to stop its nodes. */
const GRACE_MS = 10_000
const STDERR_CHARACTERS_MAX = 2000

/** Resolves with the scenario results in order, and with `failure`: a reason, or null if the run passed. */
export async function runLoad(checkout, args, { timeoutMs, onResult }) {
  const options = { cwd: checkout, stdio: ['ignore', 'pipe', 'pipe'] }
  const child = launch([process.execPath, CLI, 'load', '--json', ...args], options)
  const results = []
  let stderr = ''
  child.on('error', (error) => {
    stderr = error.message
  })
  child.stderr.setEncoding('utf8').on('data', (text) => {
    stderr = (stderr + text).slice(-STDERR_CHARACTERS_MAX)
  })
  createInterface({ input: child.stdout }).on('line', (line) => {
    const result = resultIn(line)
    if (result === undefined) return
    results.push(result)
    onResult(result)
  })
  const timers = [
    setTimeout(() => child.kill('SIGTERM'), timeoutMs),
    setTimeout(() => {
      child.kill('SIGKILL')
      // A stuck node process would keep the inherited pipes open.
      child.stdout.destroy()
      child.stderr.destroy()
    }, timeoutMs + GRACE_MS),
  ]
  const code = await child.ended
  for (const timer of timers) clearTimeout(timer)
  if (child.killed) return { results, failure: `exceeded --run-timeout of ${timeoutMs / 1000} s` }
  if (code === 0) return { results, failure: null }
  const reason = stderr.trim().split('\n').slice(-2).join(' ')
  return { results, failure: `exited with ${child.signalCode ?? code}${reason && `: ${reason}`}` }
}

/** Skips the line of verdicts, and a line that a kill has cut short. */
function resultIn(line) {
  try {
    const value = JSON.parse(line)
    return value.scenario === undefined ? undefined : value
  } catch {
    return undefined
  }
}
