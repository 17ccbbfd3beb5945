/** Load scenarios for routine operation: joins, leaves, restarts, churn, traffic and idling. */

import type { Uid } from '../../base/address.js'
import { LiveFailure } from '../live/live-failure.js'
import type { LoadHost } from './load-cluster.js'
import { allUp, type LoadTest } from './load-test.js'
import type { ViewResult } from './result.js'
import type { Of, Scenario } from './scenarios.js'
import { PARTNERS_AT } from './work/built-in-flows.js'

/** Starts the nodes of `hosts`. Convergence is timed from the last start. */
export function start(test: LoadTest, hosts: readonly LoadHost[]): Promise<ViewResult> {
  const { cluster } = test
  return test.measure(async () => {
    const atMs = await cluster.startNodes(hosts)
    await cluster.expect(() => allUp(cluster.uids))
    return { atMs }
  })
}

export async function add(test: LoadTest, { count }: Of<'add'>): Promise<ViewResult> {
  return start(test, await Promise.all(test.parts.moreHosts(count).map((spec) => test.cluster.addHost(spec))))
}

export function quiet(test: LoadTest, { forMs }: Of<'quiet'>): Promise<ViewResult> {
  const { cluster } = test
  return test.measure(async () => {
    const atMs = test.cluster.time.nowMs()
    await cluster.expect(() => allUp(cluster.uids))
    await test.sleep(forMs)
    return { atMs, actedMs: atMs }
  })
}

/** Starts background messages, which continue through later scenarios. */
export async function traffic(test: LoadTest, { perSecond, forMs }: Of<'traffic'>): Promise<ViewResult> {
  const { cluster } = test
  const { uids } = cluster
  const partners = Object.fromEntries(
    uids.map((uid, i) => [
      uid,
      PARTNERS_AT.map((at) => uids[(i + at) % uids.length]!).filter((to) => to !== uid),
    ]),
  )
  const command = { cmd: 'traffic', perNodeSecond: perSecond / uids.length, partners } as const
  await Promise.all(cluster.hosts.map((host) => cluster.ask(host, command)))
  const result = await quiet(test, { kind: 'quiet', forMs })
  const { sent, received } = result.messageKinds
  const [left, arrived] = [sent, received].map((rate) => Math.round(rate * result.line.nodes))
  return { ...result, remark: `${left} messages/s sent, ${arrived} arrived` }
}

/** Makes `count` nodes leave at once. */
export function leave(test: LoadTest, scenario: Of<'leave'>): Promise<ViewResult> {
  const { count } = scenario
  const { cluster } = test
  const leaving = new Set(pickEligibleNodes(test, scenario, count).map(({ uid }) => uid))
  return test.measure(async () => {
    const going = cluster.hosts.map((host) => ({ host, uids: host.uids.filter((uid) => leaving.has(uid)) }))
    for (const host of cluster.hosts) {
      host.nodes = host.nodes.filter((_, place) => !leaving.has(host.uids[place]!))
      host.uids = host.uids.filter((uid) => !leaving.has(uid))
    }
    await cluster.expect(() => allUp(cluster.uids))
    const atMs = test.cluster.time.nowMs()
    test.note('left', cluster.ledger.nodeIdsOf([...leaving]), atMs)
    await Promise.all(going.map(({ host, uids }) => cluster.ask(host, { cmd: 'leave', uids })))
    return {
      atMs,
      isPartial: leaving.size < count,
      remark: leaving.size < count ? fewerText(scenario, leaving.size, count, 'left') : '',
    }
  })
}

/** Restarts nodes one at a time, each with a new timeout. Convergence is timed from the last restart. */
export function rollingRestart(test: LoadTest, scenario: Of<'rolling-restart'>): Promise<ViewResult> {
  const { count } = scenario
  return test.measure(async () => {
    const startedMs = test.cluster.time.nowMs()
    let atMs = startedMs
    const nodes = pickEligibleNodes(test, scenario, count)
    for (const node of nodes) {
      atMs = await replace(test, node, 'leave')
      // Seeds that start together without the others could found a second cluster.
      if (node.isSeed) {
        await test.cluster.expect(() => allUp(test.cluster.uids))
        if (!(await test.cluster.agree(test.cluster.deadline.atMs))) return { atMs, hasFailed: true }
      }
      test.cluster.deadline.start(test.scenario)
    }
    await test.cluster.expect(() => allUp(test.cluster.uids))
    const each = `${((atMs - startedMs) / nodes.length / 1000).toFixed(1)} s per node`
    if (nodes.length === count) return { atMs, remark: each }
    return {
      atMs,
      isPartial: true,
      remark: `${each}; ${fewerText(scenario, nodes.length, count, 'were restarted')}`,
    }
  })
}

/**
 * Replaces nodes at a steady rate, alternating graceful and abrupt exits. Timed from the last replacement.
 */
export function churn(test: LoadTest, scenario: Of<'churn'>): Promise<ViewResult> {
  const { sharePerMinute, forMs } = scenario
  const { cluster } = test
  return test.measure(async () => {
    await cluster.expect(() => allUp(cluster.uids))
    const everyMs = 60_000 / (sharePerMinute * cluster.uids.length)
    const count = Math.floor(forMs / everyMs)
    const nodes = pickEligibleNodes(test, scenario, count)
    const replaced = nodes.map(async (node, i) => {
      await test.sleep(i * everyMs)
      if (i % 2 === 0) return replace(test, node, 'leave')
      // A node that closes abruptly becomes unreachable, which must not count as a false positive.
      await cluster.excuse([node.uid])
      return replace(test, node, 'close')
    })
    const times = await Promise.all(replaced)
    await cluster.expect(() => allUp(cluster.uids))
    const remark =
      nodes.length < count
        ? fewerText(scenario, nodes.length, count, 'were replaced')
        : `${count} nodes replaced`
    return { atMs: Math.max(test.cluster.time.nowMs(), ...times), remark, isPartial: nodes.length < count }
  })
}

interface EligibleNode {
  readonly host: LoadHost
  readonly uid: Uid
  readonly isSeed: boolean
}

/**
 * Lists the nodes that a scenario may stop, interleaved across processes. Without a role, it spares seeds and
 * fault targets. With one, it spares only what later steps need: a seed to join through, and the fault targets
 * if the nodes would not return.
 */
function eligibleNodes({ cluster }: LoadTest, { kind, role }: Scenario): readonly EligibleNode[] {
  const all = cluster.hosts.flatMap((host) =>
    host.uids.map((uid, i) => {
      const { roles, isSeed } = host.nodes[i]!
      return { host, uid, roles, isSeed, place: isSeed ? Number.MAX_SAFE_INTEGER : i - host.seeds }
    }),
  )
  const seeds = all.filter(({ isSeed }) => isSeed)
  const keptSeed = kind === 'rolling-restart' && seeds.length > 1 ? undefined : seeds[0]
  const isEligible = (node: (typeof all)[number]): boolean => {
    const isTarget = node.host.victimsOf !== undefined
    if (role === undefined) return !node.isSeed && !isTarget
    return node.roles.includes(role) && node !== keptSeed && !(isTarget && kind === 'leave')
  }
  return all.filter(isEligible).sort((a, b) => a.place - b.place)
}

/** Picks up to `count` eligible nodes. Throws if there are none, so that an empty scenario cannot pass. */
function pickEligibleNodes(test: LoadTest, scenario: Scenario, count: number): readonly EligibleNode[] {
  const nodes = eligibleNodes(test, scenario).slice(0, count)
  if (nodes.length === 0 && count > 0)
    throw new LiveFailure(
      `no node is eligible for ${scenario.kind}: ${exclusionText(scenario)}. Raise --nodes`,
      'scenario',
    )
  return nodes
}

function exclusionText({ kind, role }: Scenario): string {
  if (role === undefined) return 'seeds and fault targets are excluded'
  return `it needs the role ${role}, and ${kind === 'leave' ? 'fault targets and one seed stay' : 'one seed always runs'}`
}

function fewerText(scenario: Scenario, done: number, count: number, what: string): string {
  return `only ${done} of ${count} ${what}: no node is chosen twice, and ${exclusionText(scenario)}`
}

async function replace(test: LoadTest, { host, uid }: EligibleNode, end: 'leave' | 'close'): Promise<number> {
  test.note(end === 'leave' ? 'left' : 'closed', test.cluster.ledger.nodeIdsOf([uid]))
  const { started } = await test.cluster.ask(host, { cmd: 'replace', uid, end })
  host.uids = host.uids.map((own) => (own === uid ? started!.uids[0]! : own))
  return started!.startedMs
}
