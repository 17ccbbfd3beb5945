/** Measures calls before, during and after a scenario. One scenario's `after` is the next one's `before`. */
import { heaviestOf } from './dilation/saturation.js'
import type { LoadTest } from './load-test.js'
import { withLaterPhases } from './measure.js'
import type { Consequences, ViewResult } from './result.js'
import type { Scenario } from './scenarios.js'

const POLL_MS = 250

export class Phases {
  /** `restMs` is the length of `after`, or undefined if the test makes no calls. */
  constructor(
    private readonly test: LoadTest,
    private readonly restMs: number | undefined,
  ) {}

  /**
   * Runs a scenario. `during` lasts until its calls have been answered; for `form` it includes their cold
   * start.
   */
  async around(
    runScenario: () => Promise<ViewResult>,
    { kind }: Scenario,
  ): Promise<ViewResult & Consequences> {
    const { test, restMs } = this
    const { ledger, time } = test.cluster
    const fromMs = time.nowMs()
    const isFirst = kind === 'form'
    const measured = await runScenario()
    const result = kind === 'quiet' || kind === 'traffic' ? measured : { ...measured, sustained: undefined }
    if (restMs === undefined || (isFirst && !result.line.ok)) {
      await test.cluster.takeNotes()
      const nowMs = time.nowMs()
      return { ...result, ...ledger.close({ beforeMs: undefined, fromMs, toMs: nowMs, endMs: nowMs }) }
    }
    test.cluster.deadline.start(`measuring the calls of ${test.scenario}`, isFirst ? restMs : 0)
    const recovery = await test.watch(async () => {
      if (isFirst) await this.startCalls().then(() => test.sleep(restMs))
      await this.awaitCalls(time.nowMs(), 'answered')
    })
    const toMs = time.nowMs()
    test.cluster.deadline.start(`measuring the calls after ${test.scenario}`, restMs)
    const rest = await test.watch(() => test.sleep(restMs))
    const endMs = time.nowMs()
    await this.awaitCalls(endMs, 'all')
    const consequences = ledger.close({
      beforeMs: isFirst ? undefined : fromMs - restMs,
      fromMs,
      toMs,
      endMs,
    })
    const { cpuMsPerNodeSecond, rssKiBPerNode, bytesPerNodeSecond, fdsPerNode, loopLagP99Ms } = rest.line
    const atRest = {
      cpuMsPerNodeSecond,
      rssKiBPerNode,
      bytesPerNodeSecond,
      fdsPerNode,
      loopLagP99Ms,
      traffic: rest.line.traffic,
      busiestNode: rest.line.busiestNode,
    }
    const sustained = heaviestOf([result.sustained, rest.sustained])
    return { ...withLaterPhases(result, [recovery, rest]), ...consequences, atRest, sustained }
  }

  /** Starts calls only in processes that are never killed or paused, which keeps the rate constant. */
  private async startCalls(): Promise<void> {
    const { cluster } = this.test
    const nonVictims = cluster.hosts.filter(({ victimsOf }) => victimsOf === undefined)
    const nodes = nonVictims.reduce((sum, { places }) => sum + places.length, 0)
    await Promise.all(
      nonVictims.map((host) => cluster.ask(host, { cmd: 'call', share: host.places.length / nodes })),
    )
  }

  /**
   * Waits for open calls until their timeout or the test's deadline. Drains the journals twice, because a
   * receiver may report an arrival before the sender has reported the call.
   */
  private async awaitCalls(untilMs: number, which: 'answered' | 'all'): Promise<void> {
    const { cluster } = this.test
    const { time } = cluster
    await cluster.takeNotes()
    for (;;) {
      await cluster.takeNotes()
      if (!cluster.ledger.calls.isWaiting(untilMs, time.nowMs(), which)) return
      if (time.nowMs() >= cluster.deadline.atMs) return
      await cluster.sleep(POLL_MS)
    }
  }
}
