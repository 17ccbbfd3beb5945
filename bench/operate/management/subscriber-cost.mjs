// Measures the server's CPU cost of event subscribers. The HTTP hosts run in short interleaved rounds.
import { setTimeout as sleep } from 'node:timers/promises'
import { startRemote, terminate } from '../../lib/launch.mjs'
import { median } from '../../lib/statistics.mjs'

export const FOLLOWERS = 200

/** `lines` is what the dashboard and the command line ask for. */
export const LOADS = [
  { form: 'lines', perSecond: 1000 },
  { form: 'stream', perSecond: 1000 },
  { form: 'messages', perSecond: 100 },
  { form: 'messages', perSecond: 1000 },
]

const ROUND_SECONDS = 1

/** Returns a result per host and load. Each server's node generates events by changing its metadata. */
export async function measureSubscribers(hosts, rounds) {
  const servers = await Promise.all(
    hosts.map((host) => startRemote(new URL('server.mjs', import.meta.url), { host })),
  )
  // Warm up the JIT compiler.
  for (const server of servers) await server.call('emit', { perSecond: 1000, seconds: 3 })
  const results = hosts.map(() => [])
  for (const load of LOADS)
    for (const [at, result] of (await under(load, servers, rounds)).entries()) results[at].push(result)
  await Promise.all(servers.map((server) => terminate(server)))
  return results
}

async function under({ form, perSecond }, servers, rounds) {
  const emit = (server) => server.call('emit', { perSecond, seconds: ROUND_SECONDS })
  const sides = []
  for (const server of servers) {
    const followers = await startRemote(new URL('subscribers.mjs', import.meta.url), {
      port: (await server.ready).port,
      count: FOLLOWERS,
      form,
    })
    await emit(server)
    await sleep(500)
    sides.push({ server, followers, before: await followers.call('report'), rounds: [] })
  }
  for (let round = 0; round < rounds; round++)
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) side.rounds.push(await emit(side.server))
  await sleep(1000)
  const results = []
  for (const { followers, before, rounds } of sides) {
    const after = await followers.call('report')
    await terminate(followers)
    const changes = rounds.reduce((sum, round) => sum + round.changes, 0)
    results.push({
      form,
      perSecond,
      coreShare: median(rounds.map((round) => round.coreShare)),
      tellingShare: median(rounds.map((round) => round.tellingShare)),
      receivedShare: (after.items - before.items) / (FOLLOWERS * changes),
      followersCutOff: after.closed,
    })
  }
  return results
}
