// Loads an HTTP server with wrk.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Returns the number of responses and their rate. It rejects if a request has failed. */
export async function wrk(address, connections, seconds) {
  const args = ['-t1', `-c${connections}`, `-d${seconds}`, '--timeout', '10', `http://${address}/`]
  const { stdout } = await promisify(execFile)('wrk', args)
  if (/Socket errors|Non-2xx/.test(stdout)) throw new Error(`some HTTP requests failed:\n${stdout}`)
  return {
    count: Number(/(\d+) requests in/.exec(stdout)[1]),
    perSecond: Number(/Requests\/sec:\s*([\d.]+)/.exec(stdout)[1]),
  }
}
