/**
 * Load scenarios that inject faults: crashes, process pauses, partitions and packet loss. The victims are the
 * processes that `layout.ts` reserves for a fault, because a signal affects all nodes of a process.
 */

import type { Uid } from '../../base/address.js'
import { expiryMs } from '../../services/authority/protocol/timing.js'
import { LiveFailure } from '../live/live-failure.js'
import { victimsKey } from './layout.js'
import type { LoadCluster, LoadHost } from './load-cluster.js'
import { type ActionOutcome, allUp, type LoadTest } from './load-test.js'
import { withLaterPhases } from './measure.js'
import type { Expectation } from './observer.js'
import type { ViewResult } from './result.js'
import type { Of, Scenario } from './scenarios.js'

/** As in the Lifeguard experiments: paused for 3 to 8 s, then running for 0.5 s. */
export const FLAP = { stillMinMs: 3000, stillMaxMs: 8000, awakeMs: 500 }

/** Kills or stops the victims, measures their detection, then restarts them if the test needs them. */
export async function crash(test: LoadTest, scenario: Of<'crash' | 'silent'>): Promise<ViewResult> {
  const { cluster } = test
  const victims = victimsOf(cluster, scenario)
  const gone = victims.flatMap(({ uids }) => uids)
  await noteBounds(cluster, scenario.kind)
  const result = await test.measure(async () => {
    await cluster.expect(() => withUnreachable([...new Set([...cluster.uids, ...gone])], gone))
    await cluster.takeLastNotes(victims)
    const atMs = cluster.time.nowMs()
    for (const victim of victims) {
      if (scenario.kind === 'crash') cluster.kill(victim)
      else cluster.stop(victim)
    }
    test.note(scenario.kind === 'crash' ? 'killed' : 'silenced', nodeIdsOf(victims), atMs)
    await test.sleep(scenario.forMs)
    return { atMs }
  })
  if (!test.needsRecovery) return result
  const recovery = await test.restore(victims)
  return withLaterPhases({ ...result, line: { ...result.line, recoveryMs: recovery.line.lastMs } }, [
    recovery,
  ])
}

/** Pauses the victims. Convergence is timed from when they resume. */
export function pause(test: LoadTest, scenario: Of<'pause'>): Promise<ViewResult> {
  const { cluster } = test
  const victims = victimsOf(cluster, scenario)
  return test.measure(async () => {
    await cluster.expect(() => allUp(cluster.uids, uidsOf(victims)))
    for (const victim of victims) cluster.stop(victim)
    await test.endure('paused', nodeIdsOf(victims), scenario.forMs)
    for (const victim of victims) cluster.resume(victim)
    return { atMs: cluster.time.nowMs() }
  }, victims)
}

/** Pauses each victim repeatedly and independently. Timed from the last resume. */
export function flap(test: LoadTest, scenario: Of<'flap'>): Promise<ViewResult> {
  const { cluster } = test
  const victims = victimsOf(cluster, scenario)
  return test.measure(async () => {
    await cluster.expect(() => allUp(cluster.uids, uidsOf(victims)))
    const untilMs = cluster.time.nowMs() + scenario.forMs
    const pauseRepeatedly = async (victim: LoadHost): Promise<void> => {
      while (cluster.time.nowMs() < untilMs) {
        const pauseMs = FLAP.stillMinMs + Math.random() * (FLAP.stillMaxMs - FLAP.stillMinMs)
        cluster.stop(victim)
        await test.endure('flapped', nodeIdsOf([victim]), pauseMs)
        cluster.resume(victim)
        await test.sleep(FLAP.awakeMs)
      }
    }
    await Promise.all(victims.map(pauseRepeatedly))
    return { atMs: cluster.time.nowMs() }
  }, victims)
}

/**
 * Partitions the cluster, and times convergence from healing. Each side must have detected all of the other
 * before then, and downed nodes must rejoin.
 */
export async function partition(test: LoadTest, { forMs }: Of<'partition'>): Promise<ViewResult> {
  const { cluster } = test
  const { environment } = test.parts
  let detectedMs: number | null = null
  const sides = [0, 1].map((side) =>
    cluster.ledger.nodeIdsOf(uidsOf(cluster.hosts.filter((host) => host.side === side))),
  )
  await noteBounds(cluster, 'partition')
  const result = await test.measure(async (): Promise<ActionOutcome> => {
    const otherSideOf = ({ side }: LoadHost): readonly Uid[] =>
      uidsOf(cluster.hosts.filter((host) => host.side !== side))
    await cluster.expect((host) => withUnreachable(cluster.uids, otherSideOf(host)))
    const partitionedAtMs = cluster.time.nowMs()
    test.note('cut', sides[0]!.length < sides[1]!.length ? sides[0] : sides[1], partitionedAtMs)
    await environment.cut()
    const wasDetected = await cluster.agree(partitionedAtMs + forMs)
    const seenMs = cluster.time.nowMs()
    if (wasDetected) detectedMs = Math.round(seenMs - partitionedAtMs)
    await test.sleep(Math.max(0, partitionedAtMs + forMs - seenMs))
    await cluster.expect((host) => allUp(cluster.uids, otherSideOf(host)))
    await environment.heal()
    test.note('cut')
    const remark = wasDetected
      ? `each side saw the other unreachable after ${seconds(seenMs - partitionedAtMs)}`
      : `the sides did not fully detect the partition within ${seconds(forMs)}`
    return { atMs: cluster.time.nowMs(), remark, hasFailed: !wasDetected }
  })
  return { ...result, line: { ...result.line, detectedMs } }
}

/** Drops a share of the packets. No member should become unreachable. */
export function loss(test: LoadTest, { share, forMs }: Of<'loss'>): Promise<ViewResult> {
  const { cluster } = test
  const { environment } = test.parts
  return test.measure(async () => {
    await cluster.expect(() => allUp(cluster.uids))
    const atMs = cluster.time.nowMs()
    await environment.lose(share)
    await test.endure('lossy', [], forMs)
    await environment.heal()
    return { atMs }
  })
}

/**
 * Records the times that the manual promises under "Failover times". A killed process refuses connections, so
 * its failover does not wait for a heartbeat timeout.
 */
async function noteBounds(cluster: LoadCluster, kind: 'crash' | 'silent' | 'partition'): Promise<void> {
  const timeouts = await cluster.timeouts()
  const detectionMs = Math.ceil(timeouts.detectionMs + (kind === 'silent' ? timeouts.freezeMs : 0))
  const failoverMs = expiryMs(timeouts.leaseMs) + (kind === 'crash' ? 0 : detectionMs)
  cluster.ledger.timeline.bounds = {
    detectionMs,
    failoverMs: timeouts.leaseMs > 0 ? 1000 * Math.ceil(failoverMs / 1000) : undefined,
  }
}

function nodeIdsOf(hosts: readonly LoadHost[]): string[] {
  return hosts.flatMap(({ places }) => places.map(({ nodeId }) => nodeId))
}

function victimsOf(cluster: LoadCluster, scenario: Scenario): readonly LoadHost[] {
  const key = victimsKey(scenario)
  const victims = cluster.hosts.filter((host) => host.victimsOf === key)
  if (victims.length === 0)
    throw new LiveFailure(`no node is eligible for ${scenario.kind}. Raise --nodes`, 'scenario')
  const { role } = scenario
  if (role !== undefined && !victims.every(({ nodes }) => nodes.every(({ roles }) => roles.includes(role))))
    throw new LiveFailure(
      `a target of ${scenario.kind} lacks the role ${role}. Derive roles only from index or nodeId`,
      'scenario',
    )
  return victims
}

function uidsOf(hosts: readonly LoadHost[]): readonly Uid[] {
  return hosts.flatMap(({ uids }) => uids)
}

/** Expects the members `up`, of which `unreachable` have failed. */
function withUnreachable(up: readonly Uid[], unreachable: readonly Uid[]): Expectation {
  return { up, unreachable, excused: unreachable }
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
