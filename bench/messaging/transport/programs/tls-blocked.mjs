// Blocks a node's event loop for 5 s, with and without TLS. Measures its heartbeats and echoes, and checks
// that another member reports it as stalled. The probe has no TLS, so both variants go through a relay.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { median } from '../../../lib/statistics.mjs'
import { certificates } from '../certificates.mjs'
import {
  readArguments,
  report,
  runProgram,
  sleep,
  startMembers,
  startProbe,
  startSubject,
} from './program.mjs'

const INTERVAL_MS = 20
/** Excluded at both ends of the blocked period, so that only samples from within it count. */
const MARGIN_MS = 100
const RECOVERY_MS = 500

runProgram('tls-blocked', async (argv) => {
  const { json, rounds, seconds } = readArguments(argv, { rounds: 5, seconds: 5 })
  certificates()
  const [plain, tls] = [await prepare('plain'), await prepare('tls')]
  for (let round = 0; round < rounds; round += 1)
    for (const way of [plain, tls]) await block(way, seconds * 1000)
  const p99 = (way, of) => median(way.blocks.map((each) => each[of].p99Ms))
  const [seen, seenPlain] = [await tls.observer.ask('seen 2'), await plain.observer.ask('seen 2')]
  const beside = (what, of) => ({
    what: `${what}, p99 with TLS above that without`,
    value: p99(tls, of) - p99(plain, of),
    unit: `ms (${p99(tls, of).toFixed(2)} to ${p99(plain, of).toFixed(2)})`,
    max: 0.5,
  })
  report(
    'tls-blocked',
    json,
    { plain: { ...seenPlain, blocks: plain.blocks }, tls: { ...seen, blocks: tls.blocks } },
    [
      beside('deviation of beats', 'deviations'),
      beside('replies', 'echoes'),
      {
        what: 'blocks with TLS that were not reported as stalled',
        value: rounds - tls.stalls,
        unit: `of ${rounds}`,
        max: 0,
      },
      {
        what: 'suspicions and unreachable events with TLS',
        value: seen.suspicions + seen.unreachable,
        unit: '',
        max: 0,
      },
    ],
  )
})

async function prepare(way) {
  const subject = await startSubject(['native', way])
  const observer = await startMembers(way)
  const { member } = await subject.ask('found')
  await observer.ask(`start ${member} 0`)
  for (let seen = {}; !seen.isFormed; seen = await observer.ask('seen 2')) {
    if (seen.failure !== undefined) throw new Error(seen.failure)
    await sleep(MARGIN_MS)
  }
  const probe = await startProbe(await relayTo(subject.address, way), INTERVAL_MS, INTERVAL_MS)
  return { subject, observer, probe, blocks: [], stalls: 0 }
}

async function block(way, blockMs) {
  const { subject, observer, probe } = way
  await sleep(RECOVERY_MS)
  const before = await observer.ask('seen 2')
  await subject.ask(`block ${blockMs}`)
  await sleep(MARGIN_MS)
  await probe.ask('phase')
  await sleep(blockMs - 2 * MARGIN_MS)
  way.blocks.push(await probe.ask('phase'))
  if ((await observer.ask('seen 2')).stalled > before.stalled) way.stalls += 1
}

async function relayTo(address, way) {
  const [host, port] = address.split(':')
  const server = createServer({ noDelay: true }, (from) => {
    const place = { host, port: Number(port) }
    const to = way === 'tls' ? connectTls({ ...place, ...certificates() }) : connect(place)
    from.pipe(to.setNoDelay(true)).pipe(from)
    from.on('error', () => to.destroy())
    to.on('error', () => from.destroy())
  })
  await once(server.listen(0, host), 'listening')
  return `${host}:${server.address().port}`
}
