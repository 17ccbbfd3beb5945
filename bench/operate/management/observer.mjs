// An ordinary client that measures latency. It sends on a fixed schedule, to avoid coordinated omission.
import { Agent, request } from 'node:http'
import { serve } from '../../lib/serve.mjs'
import { median, percentile } from '../../lib/statistics.mjs'

const { port, perSecond } = JSON.parse(process.argv[2])
const PATHS = ['/cluster/members', '/health/alive', '/cluster/explain', '/health/ready']
const agent = new Agent({ keepAlive: true, maxSockets: 16 })
let lateMs = []
let failures = {}
let asked = 0

function ask(path, dueMs) {
  const fail = (why) => {
    failures[why] = (failures[why] ?? 0) + 1
    lateMs.push(Number.POSITIVE_INFINITY)
  }
  const sent = request({ port, path, agent, host: '127.0.0.1' }, (response) => {
    response.resume()
    response.on('end', () => {
      if (response.statusCode === 200) lateMs.push(performance.now() - dueMs)
      else fail(response.statusCode)
    })
  })
  // Retry if the server closed an idle connection just as it was reused.
  sent.on('error', (error) =>
    sent.reusedSocket && error.code === 'ECONNRESET' ? ask(path, dueMs) : fail(error.code),
  )
  sent.end()
}

const startedMs = performance.now()
setInterval(() => {
  for (; asked < ((performance.now() - startedMs) * perSecond) / 1000; asked++)
    ask(PATHS[asked % PATHS.length], startedMs + (asked * 1000) / perSecond)
}, 2)

/** Reports the samples since the previous report. */
function report() {
  const result = {
    answers: lateMs.length,
    failures,
    p50: median(lateMs),
    p99: percentile(lateMs, 0.99),
    max: percentile(lateMs, 1),
  }
  lateMs = []
  failures = {}
  return result
}

serve({ report })
