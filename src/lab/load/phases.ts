/** The time around each scenario, for those who call: before it, during it, and after it. What is after one is before the next. */
import { sharedClockMs } from '../live/shared-clock.js'
import type { LoadTest } from './load-test.js'
import type { Consequences, ViewResult } from './result.js'

const LOOK_AGAIN_MS = 250

export class Phases {
  /** `restMs`: how long each `after` is; undefined where nobody calls. */
  constructor(
    private readonly test: LoadTest,
    private readonly restMs: number | undefined,
  ) {}

  /** `during` lasts until the scenario is over, and the calls that were made in it have ended. That of the first one has the cold start of the calls. */
  async around(play: () => Promise<ViewResult>, isFirst: boolean): Promise<ViewResult & Consequences> {
    const { test, restMs } = this
    const { ledger } = test.cluster
    const fromMs = sharedClockMs()
    const result = await play()
    if (restMs === undefined || (isFirst && !result.line.ok)) {
      await test.cluster.takeNotes()
      const nowMs = sharedClockMs()
      return { ...result, ...ledger.close({ beforeMs: undefined, fromMs, toMs: nowMs, endMs: nowMs }) }
    }
    const recovery = await test.watch(async () => {
      if (isFirst) await this.startCalls().then(() => test.sleep(restMs))
      await this.awaitCalls(sharedClockMs(), 'answered')
    })
    const toMs = sharedClockMs()
    const rest = await test.watch(() => test.sleep(restMs))
    const endMs = sharedClockMs()
    await this.awaitCalls(endMs, 'all')
    const consequences = ledger.close({
      beforeMs: isFirst ? undefined : fromMs - restMs,
      fromMs,
      toMs,
      endMs,
    })
    const { cpuMsPerNodeSecond, rssKiBPerNode, bytesPerNodeSecond, fdsPerNode, loopLagP99Ms } = rest.line
    const atRest = { cpuMsPerNodeSecond, rssKiBPerNode, bytesPerNodeSecond, fdsPerNode, loopLagP99Ms }
    return { ...withLater(result, [recovery, rest]), ...consequences, atRest }
  }

  /** In the processes that are never killed or stopped, so that the rate stays whole. */
  private async startCalls(): Promise<void> {
    const { cluster } = this.test
    const steady = cluster.hosts.filter(({ victimsOf }) => victimsOf === undefined)
    const nodes = steady.reduce((sum, { places }) => sum + places.length, 0)
    await Promise.all(
      steady.map((host) => cluster.ask(host, { cmd: 'call', share: host.places.length / nodes })),
    )
  }

  /** Each call has a timeout, so this ends. Notes are taken twice: a process may tell of an arrival before its sender has told of the call. */
  private async awaitCalls(untilMs: number, which: 'answered' | 'all'): Promise<void> {
    const { cluster } = this.test
    await cluster.takeNotes()
    for (;;) {
      await cluster.takeNotes()
      if (!cluster.ledger.calls.isWaiting(untilMs, sharedClockMs(), which)) return
      await cluster.sleep(LOOK_AGAIN_MS)
    }
  }
}

/** Mistakes, and loops that are late, count until the last call of a scenario has been measured. */
function withLater(result: ViewResult, later: readonly ViewResult[]): ViewResult {
  const all = [result, ...later]
  const suspected = all.flatMap((part) => part.suspected)
  const [latest = result] = all.toSorted((a, b) => b.line.loopLagP99Ms - a.line.loopLagP99Ms)
  const { loopLagP99Ms, overloaded } = latest.line
  const falseUnreachable = suspected.reduce((sum, { reports }) => sum + reports, 0)
  const line = { ...result.line, falseUnreachable, loopLagP99Ms, overloaded }
  return { ...result, line, suspected, coresUsed: latest.coresUsed }
}
