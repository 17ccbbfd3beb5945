/**
 * Decides what a round trip of 0 means in a CSV file. One logger rounds a fast reply down to it, and another
 * writes it for a lost probe.
 */
import { BadText } from '../../../base/options/text-file.js'
import type { Caveats } from './reader.js'
import type { LinkTrace } from './trace.js'

export const ZERO_MEANINGS = ['answer', 'loss'] as const
export type ZeroMeaning = (typeof ZERO_MEANINGS)[number]

/** A round trip this many steps of the file's resolution above 0 shows that rounding gives no zeros. */
const FAR_STEPS = 10
/** If a minority of zeros comes in runs of this mean length, the runs may be outages. */
const OUTAGE_RUN_MIN = 5
/** The default timer of Windows, which measures a round trip as 0, 15, 16 or 31 ms. */
const TICK_US = 15_625

const READINGS: Readonly<Record<ZeroMeaning, string>> = {
  answer: 'as answers. If they mark lost probes, pass --zero-rtt loss',
  loss: 'as losses, because all others are far from 0. If they are answers, pass --zero-rtt answer',
}

/** `links` have one heartbeat per row. Throws `BadText` if neither `given` nor the file decides. */
export function withZerosRead(
  links: readonly LinkTrace[],
  given: ZeroMeaning | undefined,
  { assumptions }: Caveats,
): readonly LinkTrace[] {
  const all = links.map(roundTripsUs)
  const zeros = all.reduce((sum, own) => sum + countOf(own, (us) => us === 0), 0)
  if (zeros === 0) return links
  const meaning = given ?? meaningIn(all)
  if (meaning === undefined)
    throw new BadText(
      `${zeros} round trips are 0, and the file does not show whether they are fast answers or lost probes. Pass --zero-rtt answer or --zero-rtt loss`,
    )
  if (given === undefined) assumptions.add(`Read ${zeros} round trip(s) of 0 ${READINGS[meaning]}.`)
  if (meaning === 'answer') return links
  return links.map((link, i) => ({
    ...link,
    arrivedMs: link.arrivedMs.map((ms, row) => (all[i]![row] === 0 ? Number.POSITIVE_INFINITY : ms)),
  }))
}

/** One logger wrote the whole file, so all links with zeros must agree. */
function meaningIn(all: readonly Float64Array[]): ZeroMeaning | undefined {
  const stepUs = [1000, 100, 10].find((step) => all.every((own) => !own.some((us) => us % step > 0))) ?? 1
  const marksLosses = all.some((own) => own.includes(Number.POSITIVE_INFINITY))
  const meanings = new Set(
    all.filter((own) => own.includes(0)).map((own) => meaningOf(own, stepUs, marksLosses)),
  )
  return meanings.size === 1 ? [...meanings][0] : undefined
}

/** `marksLosses` is true if the file has another way to write a loss. */
function meaningOf(own: Float64Array, stepUs: number, marksLosses: boolean): ZeroMeaning | undefined {
  const others = own.filter((us) => us > 0 && Number.isFinite(us))
  if (others.length === 0) return 'answer'
  const zeros = countOf(own, (us) => us === 0)
  const areMost = zeros >= others.length
  const steps = others.reduce((least, us) => Math.min(least, us)) / stepUs
  const areTicks = stepUs === 1000 && others.every((us) => (us + stepUs) % TICK_US < 2 * stepUs)
  if (steps >= FAR_STEPS && !areMost && !areTicks) return 'loss'
  if (marksLosses) return 'answer'
  const runs = countOf(own, (us, row) => us === 0 && own[row - 1] !== 0)
  return steps === 1 && (areMost || zeros < OUTAGE_RUN_MIN * runs) ? 'answer' : undefined
}

/** A lost probe has Infinity. */
function roundTripsUs({ sentMs, arrivedMs }: LinkTrace): Float64Array {
  return arrivedMs.map((ms, row) => Math.round(1000 * (ms - sentMs[row]!)))
}

function countOf(values: Float64Array, counts: (value: number, row: number) => boolean): number {
  return values.reduce((sum, value, row) => sum + Number(counts(value, row)), 0)
}
