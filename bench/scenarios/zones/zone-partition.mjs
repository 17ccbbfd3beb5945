// Partitions zone c from zones a and b, under `keepMajority()` with default timing. Each zone is a network
// namespace with four nodes. The round trip between zones is 80 ms.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { HostNetwork, noHostNetwork } from '../../../dist/lab/live/host-network.js'
import { launch } from '../../lib/launch.mjs'
import { median } from '../../lib/statistics.mjs'
import { Nodes } from './nodes.mjs'

const DELAY = fileURLToPath(new URL('delay.py', import.meta.url))
const ZONES = ['a', 'b', 'c']
const ONE_WAY_MS = 40
/** `zoneReachable` follows within 2.5 s of the zone's first reachable member. */
const REPORT_DELAY_MS = 3000

export function zonePartition(cutMs) {
  return inZones(ONE_WAY_MS, async (nodes, network) => {
    const [first] = nodes.all
    const roundTripMs = await first.call('roundTripMs', { to: 'c0' })
    const names = Array.from({ length: 50 }, (_, i) => `cart-${i}`)
    await Promise.all(names.map((name) => first.call('ask', { name, words: name })))
    const staying = nodes.all.filter(({ zone }) => zone !== 'c')
    for (const node of staying)
      await node.call('pingMate', { mate: `${node.zone}${(Number(node.nodeId[1]) + 1) % 4}` })
    const shards = ZONES.map((zone) => shardsIn(nodes.all.filter((node) => node.zone === zone)))
    for (const node of nodes.all) node.events.length = 0
    const cutAtMs = Date.now()
    network.cut([0, 1], [2])
    await sleep(cutMs)
    const stopped = staying.flatMap(({ events }) => events.filter(({ type }) => type === 'unitStopped'))
    network.heal()
    const wholeMs = await nodes.whole(90_000)
    await sleep(REPORT_DELAY_MS)
    const found = await Promise.all(names.map((name) => first.call('ask', { name }).catch(String)))
    const pings = await Promise.all(staying.map((node) => node.call('pings')))
    const sent = pings.reduce((sum, one) => sum + one.sent, 0)
    const failed = pings.flatMap((one) => one.failed)
    const faults = [
      ...nodes.all.flatMap(faultsOf),
      ...(stopped.length === 0 ? [] : [`${stopped.length} units stopped in a or b`]),
      ...(wholeMs === undefined ? ['did not recover'] : []),
      ...failed.map(({ atMs, code }) => `${code} ${seconds(atMs - cutAtMs)} after the partition began`),
      ...names.flatMap((name, i) => (found[i] === name ? [] : `${name} is ${found[i]}`)),
    ]
    const lastOf = (type) =>
      Math.max(...staying.map(({ events }) => events.find((event) => event.type === type)?.atMs))
    const text =
      `round trip ${roundTripMs.toFixed(0)} ms, shards ${shards.join('/')}; reported after ${seconds(lastOf('zoneUnreachable') - cutAtMs)}, ` +
      `c removed after ${seconds(lastOf('memberRemoved') - cutAtMs)}, recovered ${seconds(wholeMs)} after it healed; ` +
      `${failed.length} of ${sent} requests within a and b failed`
    return { met: faults.length === 0, text: [text, ...faults.slice(0, 5)].join('; ') }
  })
}

/** Checks that the time to detect a crash within a zone does not depend on the latency between zones. */
export async function distance() {
  const foundMs = (oneWayMs) =>
    inZones(oneWayMs, async (nodes) => {
      const times = []
      for (const victim of nodes.all.filter(({ nodeId }) => nodeId.endsWith('3'))) {
        const mates = nodes.all.filter((node) => node.zone === victim.zone && node !== victim)
        const startMs = Date.now()
        await victim.destroy()
        await sleep(2000)
        const reportedMs = ({ events }) =>
          events.find(({ type, of }) => type === 'unreachable' && of.includes(victim.nodeId))?.atMs
        times.push(...mates.map((mate) => (reportedMs(mate) ?? Number.POSITIVE_INFINITY) - startMs))
      }
      return median(times)
    })
  const [near, far] = [await foundMs(0), await foundMs(ONE_WAY_MS)]
  // Waiting for another zone would add a round trip.
  return {
    met: far < near + 2 * ONE_WAY_MS,
    text: `a kill is reported in its zone after ${near} ms without delay, ${far} ms at 80 ms (medians of 9)`,
  }
}

/**
 * Expects one zone event for the partition and one for its end, no unreachable member on the node's own side,
 * and no downed member outside zone c.
 */
function faultsOf({ nodeId, zone, events }) {
  const reported = events
    .filter(({ type }) => type.startsWith('zone'))
    .map(({ type, zones }) => `${type} ${zones}`)
  // The new incarnations in zone c never saw a zone as unreachable.
  const expected = zone === 'c' ? ['zoneUnreachable a,b'] : ['zoneUnreachable c', 'zoneReachable c']
  const endMs =
    events.find(({ type }) => type === 'memberDowned' && zone === 'c')?.atMs ?? Number.POSITIVE_INFINITY
  const isWrong = ({ type, of, atMs }) =>
    (type === 'unreachable' && atMs < endMs && of.some((one) => (one[0] === 'c') === (zone === 'c'))) ||
    (type === 'memberDowned' && of.some((one) => one[0] !== 'c')) ||
    (type === 'rejoining' && zone !== 'c') ||
    type.startsWith('snapshot')
  return [
    ...(reported.join() === expected.join()
      ? []
      : [`${nodeId} reported ${reported.join(', ') || 'nothing'}`]),
    ...events.filter(isWrong).map(({ type, of }) => `${nodeId} reported ${type} ${of}`),
  ]
}

function shardsIn(nodes) {
  const count = (type) => nodes.flatMap(({ events }) => events.filter((event) => event.type === type)).length
  return count('unitStarted') - count('unitStopped')
}

async function inZones(oneWayMs, run) {
  const missing = noHostNetwork()
  if (missing !== undefined) throw new Error(missing)
  const network = await HostNetwork.open(ZONES.length)
  const nodes = new Nodes()
  const lines = []
  try {
    for (const host of oneWayMs === 0 ? [] : ZONES.keys()) await delay(network, host, oneWayMs, lines)
    const seeds = ZONES.map((_, host) => `${network.address(host)}:7355`)
    for (const [host, zone] of ZONES.entries())
      for (let i = 0; i < 4; i += 1) {
        const listen = `${network.address(host, i)}:7355`
        nodes.start({ nodeId: `${zone}${i}`, zone, listen, seeds, minMembers: 12, ledgers: [] }, (words) =>
          network.command(host, words),
        )
      }
    await nodes.settle()
    return await run(nodes, network)
  } finally {
    await nodes.close()
    for (const line of lines) line.kill()
    network.close()
  }
}

async function delay(network, host, ms, lines) {
  const others = [...ZONES.keys()]
    .filter((other) => other !== host)
    .map((other) => `${network.address(other, -1)}/16`)
  const words = network.command(host, ['python3', DELAY, String(ms), ...others])
  const line = launch(words, { stdio: ['pipe', 'pipe', 'inherit'] })
  lines.push(line)
  const isReady = await Promise.race([
    once(line.stdout, 'data').then(() => true),
    once(line, 'exit').then(() => false),
  ])
  if (!isReady) throw new Error('packets cannot be delayed here: this needs python3 and /dev/net/tun')
}

function seconds(ms) {
  return `${(ms / 1000).toFixed(1)} s`
}
