/** How rejected connections and failed lookups are logged. */
import { expect, it } from 'vitest'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import type { EventOf } from '../../src/cluster/events/events.js'
import { RepeatSummary } from '../../src/cluster/events/repeats.js'
import { eventText } from '../../src/cluster/text/events.js'

type Rejected = EventOf<'connectionRejected'>

function log() {
  const clock = new VirtualClock()
  const lines: string[] = []
  const summary = new RepeatSummary(clock, ({ text }) => lines.push(text))
  const reject = (remote: string, facts: Omit<Rejected, 'type' | 'remote'>) => {
    const event: Rejected = { type: 'connectionRejected', remote, ...facts }
    if (!summary.absorbs(event)) lines.push(eventText(event).text)
  }
  return { clock, lines, reject }
}

it('summarises health checks from many hosts, even a minute apart, and names HTTP', () => {
  const { clock, lines, reject } = log()
  for (let minute = 0; minute <= 10; minute += 1) {
    reject(`10.0.0.${minute}:5000`, { reason: 'frameTooLarge', isHttp: true })
    clock.runFor(60_000)
  }
  expect(lines).toEqual([
    expect.stringMatching(/^an HTTP request from 10\.0\.0\.0:5000 .*management port/),
    'closed 10 more HTTP request(s) to the cluster port',
  ])
})

it('reports each misconfigured host once, whatever else is being summarised', () => {
  const { clock, lines, reject } = log()
  for (const port of [1, 2, 3]) {
    reject(`10.0.0.9:${port}`, { reason: 'handshakeTimeout' })
    for (const host of ['10.0.0.1', '10.0.0.2']) reject(`${host}:${port}`, { reason: 'clusterMismatch' })
  }
  clock.runFor(30_000)
  expect(lines.slice(3)).toEqual([
    'closed 2 more connection(s) to the cluster port (handshakeTimeout)',
    'closed 2 more connection(s) with 10.0.0.1 (clusterMismatch)',
    'closed 2 more connection(s) with 10.0.0.2 (clusterMismatch)',
  ])
})

it('warns of a failing name server', () => {
  const address = { host: 'n1.orders', port: 7355 }
  const gated = { type: 'gated', address, reason: 'unreachable', attempts: 3, retryInMs: 5 } as const
  expect(eventText({ ...gated, lookupFailure: 'EAI_AGAIN' })).toEqual({
    level: 'warn',
    text: expect.stringContaining('The DNS lookup of n1.orders failed (EAI_AGAIN)'),
  })
})
