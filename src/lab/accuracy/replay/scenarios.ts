/**
 * Defines the single-link scenarios of trace replay. Every detector receives the same heartbeats.
 * `../scenarios.ts` describes the ids, such as S0.
 */

import { fileURLToPath } from 'node:url'
import type { Random } from '../../../base/time/random.js'
import { acrossZones, detoured, mobile, sameZone, sameZoneWithTail, wideArea } from '../trace/delay.js'
import {
  CLOUD_LOSS,
  heavyBurstLoss,
  independentLoss,
  LONG_BURST_LOSS,
  QUIET_LOSS,
  WIRELESS_LOSS,
} from '../trace/loss.js'
import {
  APPLICATION_WORK,
  APPLICATION_WORK_TO_10_S,
  allOf,
  FULL_COLLECTIONS,
  MAJOR_COLLECTIONS,
  MINOR_COLLECTIONS,
  PROCESSOR_QUOTA,
  STARVATION,
  SUSPENDS,
} from '../trace/stalls.js'
import { type LinkPlan, synthesise } from '../trace/synthesise.js'
import type { LinkTrace } from '../trace/trace.js'
import { readTraceFile } from '../trace/trace-file.js'
import { jumpingClock, type ObserverClock, pausingClock } from './observer-clock.js'

// Loads the recorded trace that ships with the package (scenario S1).

const TRACE = new URL('../../../../examples/traces/loopback-100ms.trace.gz', import.meta.url)

/** Returns loopback heartbeats at 100 ms intervals from a CPU-starved host. */
export async function recordedLinks(): Promise<readonly LinkTrace[]> {
  return (await readTraceFile(fileURLToPath(TRACE))).links
}

export interface ReplayCase {
  /** Identifies the case within the scenario. */
  readonly parameters: Readonly<Record<string, number | string>>
  /** True if the heartbeats do not depend on the seed. */
  readonly isRecorded?: boolean
  /** Generates `share` of the heartbeats of a full run. */
  links(random: Random, share: number): readonly LinkTrace[] | Promise<readonly LinkTrace[]>
  /** Returns the observer's clock, or undefined for real time. */
  clockOf(link: LinkTrace): ObserverClock | undefined
}

export interface ReplayScenario {
  readonly name: string
  readonly cases: readonly ReplayCase[]
}

const BEATS = 300_000
/** Three days at 200 ms: enough to show fewer than one false positive per day with 95% confidence. */
const BEATS_AT_200_MS = 1_400_000
const HOUR_MS = 3_600_000

/** The baseline that scenarios modify: TCP within one zone, with skein's send schedule. */
const QUIET: LinkPlan = {
  beats: BEATS,
  intervalMs: 1000,
  delay: sameZone,
  loss: QUIET_LOSS,
  carrier: 'stream',
  afterStall: 'skip',
}

/** An intercontinental link with a 128 ms round trip. */
const WIDE = wideArea({ baseMs: 64, sigma: 0.1, shiftEveryMs: 900_000, shiftShare: 0.05 })

/** With `charged`, the observer's own pauses count as silence of the peer. */
export function linkCase(
  parameters: ReplayCase['parameters'],
  changes: Partial<LinkPlan>,
  ownPauses: 'subtracted' | 'charged' = 'subtracted',
): ReplayCase {
  const plan = { ...QUIET, ...changes }
  return {
    parameters,
    links: (random, share) => [synthesise({ ...plan, beats: Math.ceil(share * plan.beats) }, random)],
    clockOf: ({ pausesMs }) =>
      pausesMs.length === 0 ? undefined : pausingClock(pausesMs, ownPauses === 'subtracted'),
  }
}

const QUIET_LAN: readonly ReplayCase[] = [
  linkCase(
    { intervalMs: 200 },
    { intervalMs: 200, beats: BEATS_AT_200_MS, subjectStalls: MINOR_COLLECTIONS },
  ),
  linkCase({ intervalMs: 1000 }, { subjectStalls: MINOR_COLLECTIONS }),
  linkCase(
    { intervalMs: 1000, path: 'slow tail' },
    { subjectStalls: MINOR_COLLECTIONS, delay: sameZoneWithTail },
  ),
  linkCase(
    { intervalMs: 1000, path: 'across zones' },
    { subjectStalls: MINOR_COLLECTIONS, delay: acrossZones },
  ),
]

const RECORDED: readonly ReplayCase[] = [
  { parameters: { intervalMs: 100 }, isRecorded: true, links: recordedLinks, clockOf: () => undefined },
]

const WIDE_AREA: readonly ReplayCase[] = [
  linkCase(
    { path: 'bursts, datagrams' },
    { intervalMs: 100, delay: WIDE, loss: heavyBurstLoss(3e-4), carrier: 'datagrams' },
  ),
  linkCase({ path: 'bursts, stream' }, { intervalMs: 100, delay: WIDE, loss: heavyBurstLoss(3e-4) }),
  linkCase({ path: 'long bursts, stream' }, { intervalMs: 100, delay: WIDE, loss: LONG_BURST_LOSS }),
  linkCase({ path: 'cloud, stream' }, { delay: WIDE, loss: CLOUD_LOSS }),
  linkCase({ path: 'mobile, stream' }, { delay: mobile, loss: WIRELESS_LOSS }),
]

/** False positives are frequent here, so a tenth of the heartbeats suffices. */
const LOSSY: readonly ReplayCase[] = [0.01, 0.05, 0.1, 0.3].flatMap((loss) =>
  (['datagrams', 'stream'] as const).map((carrier) =>
    linkCase({ loss, carrier }, { beats: BEATS / 10, loss: independentLoss(loss), carrier }),
  ),
)

const SHIFT_EVERY_MS = 600_000
const SHIFTING: readonly ReplayCase[] = [
  linkCase(
    { shift: 'twice the delay' },
    { intervalMs: 100, delay: detoured(WIDE, { everyMs: SHIFT_EVERY_MS, factor: 2, addMs: 0 }) },
  ),
  linkCase(
    { shift: '40 ms longer' },
    { intervalMs: 100, delay: detoured(sameZone, { everyMs: SHIFT_EVERY_MS, factor: 1, addMs: 40 }) },
  ),
]

/** Only the event loop stalls, which delays JavaScript timers but not a native thread. */
const STALLED_LOOP: readonly ReplayCase[] = [
  linkCase({ intervalMs: 200, beats: 'javascript' }, { intervalMs: 200, subjectStalls: APPLICATION_WORK }),
  linkCase({ intervalMs: 200, beats: 'native' }, { intervalMs: 200, beats: BEATS_AT_200_MS }),
  linkCase({ intervalMs: 1000, beats: 'javascript' }, { subjectStalls: APPLICATION_WORK }),
  linkCase({ intervalMs: 1000, beats: 'native' }, {}),
]

/**
 * The whole process pauses. Like `setInterval`, skein skips missed heartbeats, which shifts the schedule. One
 * case keeps the schedule, for detectors that depend on it.
 */
const FROZEN_PROCESS: readonly ReplayCase[] = [
  linkCase({ stalls: 'application' }, { subjectStalls: APPLICATION_WORK }),
  linkCase(
    { stalls: 'application, schedule kept' },
    { subjectStalls: APPLICATION_WORK, afterStall: 'catchUp' },
  ),
  linkCase(
    { stalls: 'collections of V8', intervalMs: 200 },
    { intervalMs: 200, subjectStalls: allOf(MINOR_COLLECTIONS, MAJOR_COLLECTIONS) },
  ),
  linkCase({ stalls: 'full collections' }, { subjectStalls: FULL_COLLECTIONS }),
  linkCase({ stalls: 'processor quota' }, { subjectStalls: PROCESSOR_QUOTA }),
]

const STALLED_OBSERVER: readonly ReplayCase[] = (['subtracted', 'charged'] as const).map((ownPauses) =>
  linkCase({ ownPauses }, { observerStalls: APPLICATION_WORK_TO_10_S }, ownPauses),
)

const SHARED_HOST: readonly ReplayCase[] = (['subtracted', 'charged'] as const).map((ownPauses) =>
  linkCase({ ownPauses }, { sharedStalls: STARVATION }, ownPauses),
)

/** Makes the sender's clock run fast by `share`. */
function drifting(parameters: ReplayCase['parameters'], share: number): ReplayCase {
  const { links, clockOf } = linkCase(parameters, {})
  return {
    parameters,
    clockOf,
    links: async (random, length) =>
      (await links(random, length)).map((trace) => ({
        ...trace,
        oneClock: false,
        arrivedMs: trace.arrivedMs.map((ms) => ms / (1 + share)),
      })),
  }
}

/** Runs detectors on a wall clock that jumps forward by an hour every two hours. */
function setForward(parameters: ReplayCase['parameters']): ReplayCase {
  return {
    ...linkCase(parameters, {}),
    clockOf: ({ sentMs }) => {
      const jumps = Math.ceil(sentMs.at(-1)! / (2 * HOUR_MS))
      return jumpingClock(
        Float64Array.from({ length: jumps }, (_, jump) => (2 * jump + 1) * HOUR_MS),
        HOUR_MS,
      )
    },
  }
}

const CLOCKS: readonly ReplayCase[] = [
  drifting({ clock: 'monotonic', event: '200 ppm fast' }, 200e-6),
  drifting({ clock: 'monotonic', event: 'slewed by 1 ms/s' }, 1e-3),
  linkCase({ clock: 'monotonic', event: 'set forward by 1 h' }, {}),
  setForward({ clock: 'wall', event: 'set forward by 1 h' }),
  linkCase({ clock: 'monotonic', event: 'asleep for 1 min' }, { observerStalls: SUSPENDS }),
  linkCase({ clock: 'wall', event: 'asleep for 1 min' }, { observerStalls: SUSPENDS }, 'charged'),
]

export const REPLAY_SCENARIOS: readonly ReplayScenario[] = [
  { name: 'S0', cases: QUIET_LAN },
  { name: 'S1', cases: RECORDED },
  { name: 'S2', cases: WIDE_AREA },
  { name: 'S3', cases: LOSSY },
  { name: 'S4', cases: SHIFTING },
  { name: 'S5a', cases: STALLED_LOOP },
  { name: 'S5b', cases: FROZEN_PROCESS },
  { name: 'S6', cases: STALLED_OBSERVER },
  { name: 'S8', cases: SHARED_HOST },
  { name: 'S13', cases: CLOCKS },
]
