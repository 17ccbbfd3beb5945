/** Builds the logarithmic axes of the accuracy report. */
import * as Plot from '@observablehq/plot'

export type Domain = readonly [number, number]

/** Padding factor around the data. A narrow range gets more, so that it contains a tick. */
const MARGIN = 1.15
const NARROW_RANGE_MARGIN = 2
const NARROW_RANGE_RATIO = 4

/** Clips outliers: some detector settings take years to detect a crash. */
const TIMES_MS: Domain = [0.01, 60_000]

export interface LogAxis {
  readonly type: 'log'
  readonly domain: Domain
  readonly ticks: readonly number[]
}

/** Covers the values within the bounds. Ticks are at 1, 2 and 5 per decade, or sparser to fit `ticksMax`. */
export function logAxis(
  values: Iterable<number>,
  ticksMax: number,
  [least, most]: Domain = [Number.MIN_VALUE, Number.MAX_VALUE],
): LogAxis {
  const drawn = [...values].filter((value) => value >= least && value <= most)
  const [from, until] = [Math.min(...drawn), Math.max(...drawn)]
  const margin = until / from < NARROW_RANGE_RATIO ? NARROW_RANGE_MARGIN : MARGIN
  const domain = [from / margin, until * margin] as const
  const tickChoices = [[1, 2, 5], [1, 3], [1]].map((digits) => ticksAt(digits, domain))
  const ticks = tickChoices.find(({ length }) => length <= ticksMax) ?? thinned(tickChoices.at(-1)!, ticksMax)
  return { type: 'log', domain, ticks }
}

export function timeAxis(values: Iterable<number>, width: number): LogAxis {
  return logAxis(values, Math.max(3, Math.floor(width / 65)), TIMES_MS)
}

/** Labels every tick. Plot omits some labels on a logarithmic axis by default. */
export function horizontalAxis(
  { ticks }: LogAxis,
  text: (value: number) => string,
  label: string,
  anchor: 'top' | 'bottom' = 'bottom',
): Plot.Markish {
  return Plot.axisX([...ticks], { text, anchor, label: `${label} →`, labelArrow: 'none' })
}

function ticksAt(digits: readonly number[], [from, until]: Domain): number[] {
  const ticks: number[] = []
  for (let power = Math.floor(Math.log10(from)); 10 ** power <= until; power++)
    ticks.push(...digits.map((digit) => digit * 10 ** power).filter((tick) => tick >= from && tick <= until))
  return ticks
}

function thinned(ticks: readonly number[], ticksMax: number): number[] {
  const step = Math.ceil(ticks.length / ticksMax)
  return ticks.filter((_, i) => i % step === 0)
}
