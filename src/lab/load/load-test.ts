/** The cluster under test, and how one scenario is measured on it. */
import { readFileSync } from 'node:fs'
import type { Uid } from '../../core/model/address.js'
import { LiveFailure } from '../live/host-process.js'
import { sharedClockMs } from '../live/shared-clock.js'
import type { HostSpec, LoadCluster, LoadHost } from './load-cluster.js'
import type { Ground } from './machines/ground.js'
import { resultOf } from './measure.js'
import type { Expectation } from './observer.js'
import type { ViewResult } from './result.js'

/** What is still to come of a change has come by then. */
const CALM_MS = 1000

export interface Happened {
  /** On the test's clock. Who sees all that is expected from then on has agreed at once. */
  readonly atMs: number
  /** For people, if it came to more than the figures say. */
  readonly remark?: string
  readonly hasFailed?: boolean
}

export interface TestParts {
  readonly cluster: LoadCluster
  readonly beatIntervalMs: number
  /** For each scenario, beyond the time that it takes by itself. */
  readonly timeoutMs: number
  readonly ground: Ground
  /** Makes places for nodes that are added. */
  readonly moreHosts: (count: number) => HostSpec
}

export class LoadTest {
  private readonly timeWaitBefore = timeWait()
  /** The one under way, as it was written. */
  scenario = 'form'

  constructor(readonly parts: TestParts) {}

  get cluster(): LoadCluster {
    return this.parts.cluster
  }

  /** `act` does it, tells the nodes what they are to see, and returns when it had happened. */
  async measure(act: () => Promise<Happened>, hurt: readonly LoadHost[] = []): Promise<ViewResult> {
    await this.cluster.begin()
    const happened = await act()
    const isWhole = await this.settled(happened.atMs + this.parts.timeoutMs)
    return this.resultOf({ ...happened, hasFailed: !isWhole || happened.hasFailed === true }, hurt)
  }

  /** What the nodes see and cost while nothing is done to them, until `wait` resolves. */
  async watch(wait: () => Promise<void>): Promise<ViewResult> {
    const { cluster } = this
    const atMs = sharedClockMs()
    await cluster.begin()
    await cluster.expect(() => allUp(cluster.uids))
    await wait()
    return this.resultOf({ atMs }, [])
  }

  /** Waits until all nodes see what is expected, and still do a while later. False when they do not in time. */
  async settled(untilMs: number): Promise<boolean> {
    while (await this.cluster.agree(untilMs)) {
      await this.sleep(CALM_MS)
      const collected = await this.cluster.collect()
      if (collected.every(({ collected: { observed } }) => observed.disagreeing === 0)) return true
    }
    return false
  }

  /** Starts processes again that were killed or stopped, with the same names and addresses, and waits for one view. */
  async restore(hosts: readonly LoadHost[]): Promise<void> {
    const { cluster, timeoutMs } = this.parts
    for (const host of hosts) cluster.kill(host)
    const restored = await Promise.all(
      hosts.map(({ process, uids, isStopped, ...spec }) => cluster.addHost(spec)),
    )
    await cluster.begin()
    await cluster.startNodes(restored)
    await cluster.expect(() => allUp(cluster.uids))
    if (!(await this.settled(sharedClockMs() + timeoutMs)))
      throw new LiveFailure(`the cluster did not come together again within ${timeoutMs / 1000} s`)
  }

  /** Rejects with `LiveFailure` when it is interrupted, or a process has ended by itself. */
  sleep(ms: number): Promise<void> {
    return this.cluster.sleep(ms)
  }

  private async resultOf(happened: Happened, hurt: readonly LoadHost[]): Promise<ViewResult> {
    const { cluster, beatIntervalMs } = this.parts
    const collected = await cluster.collect()
    await cluster.takeNotes()
    const { atMs, remark = '', hasFailed = false } = happened
    return resultOf(
      {
        scenario: this.scenario,
        nodes: cluster.members,
        atMs,
        remark,
        ok: !hasFailed,
        timeWait: Math.max(0, timeWait() - this.timeWaitBefore),
        beatIntervalMs,
        hurt: new Set(hurt.flatMap(({ places }) => places.map(({ nodeId }) => nodeId))),
        downedMs: cluster.ledger.downedMs(),
      },
      collected.map(({ host, collected }) => ({ ...collected, isHurt: hurt.includes(host) })),
    )
  }
}

/** Everybody up, nobody unreachable. */
export function allUp(up: readonly Uid[], excused: readonly Uid[] = []): Expectation {
  return { up, unreachable: [], excused }
}

/** Connections of this machine in TIME_WAIT; zero where the system does not tell. */
function timeWait(): number {
  try {
    return Number(/^TCP:.* tw (\d+)/m.exec(readFileSync('/proc/net/sockstat', 'utf8'))?.[1] ?? 0)
  } catch {
    return 0
  }
}
