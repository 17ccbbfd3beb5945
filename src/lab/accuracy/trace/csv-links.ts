/** Interprets what a single CSV row cannot show: loss markers, and implausible intervals and units. */
import { BadText } from '../../../base/options/text-file.js'
import type { CsvLayout } from './csv-layouts.js'
import { medianGap, type Probes } from './probe-times.js'
import type { LinkTrace } from './trace.js'

const LOST = Number.POSITIVE_INFINITY
/** An `interval_ms` that differs from the send times by this factor has a wrong unit or separator. */
const INTERVAL_FACTOR_MAX = 10
/** Smaller timestamps (before 1973) count from an arbitrary origin, so their magnitude implies no unit. */
const UNIX_TIME_MIN_MS = 1e11
/** Such timestamps are read as seconds only if that gives an interval in this range. */
const RELATIVE_INTERVAL_MS = { min: 0.9, max: 10_000 }
/** If most values of a column `rtt` are larger, they are probably not milliseconds. */
const PLAUSIBLE_RTT_MAX_MS = 1000

/**
 * Treats a `recv_us` of 0 or -1 as a loss, and likewise a lone negative value such as -999. Such a value
 * remains a time if the delay that it implies is within the range of the link's other delays. The link's
 * times are in milliseconds, so the marker -1 appears as -0.001.
 */
export function withLossMarkers(link: LinkTrace): LinkTrace {
  const { sentMs, arrivedMs, firstSequence } = link
  const unsent = sentMs.findIndex((ms, i) => ms <= 0 && i > 0 && sentMs[i - 1]! > 0)
  if (unsent >= 0)
    throw new BadText(
      `send_us falls to 0 or less at seq ${firstSequence + unsent}. Omit the row of a lost heartbeat whose send time is unknown`,
    )
  if (arrivedMs[0]! <= 0 || arrivedMs[0] === LOST) refuseUnknownStart(sentMs, 'send_us')
  // A negative clock has many distinct readings, whereas a marker is a single repeated value.
  const negative = arrivedMs.find((ms) => ms < -0.001)
  const isNegativeClock = arrivedMs.some((ms) => ms < -0.001 && ms !== negative)
  const isMarker = (ms: number) => ms === 0 || ms === -0.001 || (ms === negative && !isNegativeClock)
  if (!arrivedMs.some(isMarker)) return link
  let [least, most] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]
  arrivedMs.forEach((ms, i) => {
    if (ms === LOST || isMarker(ms)) return
    least = Math.min(least, ms - sentMs[i]!)
    most = Math.max(most, ms - sentMs[i]!)
  })
  const isPlausible = (delayMs: number) => delayMs >= least && delayMs <= most
  return {
    ...link,
    arrivedMs: arrivedMs.map((ms, i) => (isMarker(ms) && !isPlausible(ms - sentMs[i]!) ? LOST : ms)),
  }
}

/** Throws `BadText` if the declared interval contradicts the send times. */
export function checkInterval({ intervalMs, sentMs }: LinkTrace): void {
  const gapMs = medianGap(sentMs)
  if (Math.max(gapMs / intervalMs, intervalMs / gapMs) > INTERVAL_FACTOR_MAX)
    throw new BadText(
      `interval_ms is ${intervalMs}, but heartbeats were sent ${gapMs} ms apart. Check the units and thousands separators`,
    )
}

/** Throws `BadText` if the unit of a column is unclear, or the first time is a loss marker. */
export function checkProbes(probes: Probes, layout: CsvLayout): void {
  const { sentMs, arrivedMs } = probes
  const column = layout.columns[0]!
  if (layout.lacksRttUnit === true) refuseImplausibleRtt(probes)
  if (arrivedMs[0] === LOST) refuseUnknownStart(sentMs, column)
  const intervalMs = medianGap(sentMs)
  const isImplausibleAsSeconds =
    intervalMs < RELATIVE_INTERVAL_MS.min || intervalMs > RELATIVE_INTERVAL_MS.max
  if (layout.lacksTimeUnit === true && sentMs[0]! < UNIX_TIME_MIN_MS && isImplausibleAsSeconds)
    throw new BadText(
      `the unit of ${column} is unclear. Name the column ${column}_s, ${column}_ms or ${column}_us, or use ISO 8601`,
    )
}

function refuseImplausibleRtt({ sentMs, arrivedMs }: Probes): void {
  const rttsMs = arrivedMs.map((ms, i) => ms - sentMs[i]!).filter(Number.isFinite)
  if (2 * rttsMs.filter((ms) => ms > PLAUSIBLE_RTT_MAX_MS).length > rttsMs.length)
    throw new BadText(
      `the unit of rtt is unclear, because most values exceed ${PLAUSIBLE_RTT_MAX_MS}. Name the column rtt_ms or rtt_us`,
    )
}

/** A first send time of 0 or less is a loss marker, not the clock's origin, if the next one is far away. */
function refuseUnknownStart(sentMs: Float64Array, column: string): void {
  const next = sentMs.findIndex((ms) => ms !== sentMs[0])
  if (sentMs[0]! <= 0 && sentMs[next]! - sentMs[0]! > INTERVAL_FACTOR_MAX * medianGap(sentMs))
    throw new BadText(
      `${column} is 0 or less, far from the other times. Omit the row of a lost heartbeat whose send time is unknown`,
    )
}
