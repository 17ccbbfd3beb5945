/** How sure a count of mistakes is, and a mean. Each end of an interval holds with 95 % confidence. */

/** One-sided 95 % point of the normal distribution. */
const Z95 = 1.645
/** No event in a time allows for so many. */
const EVENTS_UNSEEN = 3
/** Fewer values say nothing about their spread. */
const SAMPLES_MIN = 3

export interface Interval {
  readonly lower: number
  readonly upper: number
}

/**
 * How many mistakes are to be expected in a time like the one that had `blocks`: its mistakes in blocks of equal length, in order, empty
 * ones included, all links taken together. Mistakes with one cause are one witness, so the count is taken for `total / size` independent
 * events, whose size is what makes their variance that of the blocks; the limits are those of a Poisson mean (after Fay and Feuer 1997; the
 * upper one is Jeffreys', which holds as often as it says, where the exact one is too wide for few events).
 * `together`: so many mistakes one cause can make at once, which is what an event that was never seen may cost.
 */
export function mistakesInterval(blocks: readonly number[], together = 1): Interval {
  const total = blocks.reduce((sum, mistakes) => sum + mistakes, 0)
  const unseen = EVENTS_UNSEEN * together
  if (total === 0) return { lower: 0, upper: unseen }
  const { variance, freedom } = varianceOfSum(blocks, total)
  const size = Math.max(1, variance / total)
  const z = student95(freedom)
  return {
    lower: size * gammaPoint(total / size, -z),
    upper: Math.max(unseen, size * gammaPoint(total / size + 0.5, z)),
  }
}

/** Of the mean of independent values, after Student; undefined if they are too few. */
export function meanInterval(values: readonly number[]): Interval | undefined {
  const { length } = values
  if (length < SAMPLES_MIN) return undefined
  const mean = values.reduce((sum, value) => sum + value, 0) / length
  const squares = values.reduce((sum, value) => sum + (value - mean) ** 2, 0)
  const margin = student95(length - 1) * Math.sqrt(squares / (length - 1) / length)
  return { lower: Math.max(0, mean - margin), upper: mean + margin }
}

/**
 * A bad spell covers several blocks, whatever their length. So the covariances of blocks that are 1, 2, .. apart count, for as long as
 * they are more than chance makes them (after Geyer 1992): the recording itself tells how long its causes last.
 */
function varianceOfSum(blocks: readonly number[], total: number): { variance: number; freedom: number } {
  const { length } = blocks
  if (length < SAMPLES_MIN) return { variance: total ** 2, freedom: Number.POSITIVE_INFINITY }
  const deviations = blocks.map((mistakes) => mistakes - total / length)
  const covariance = (lag: number): number => {
    let sum = 0
    for (let block = lag; block < length; block += 1) sum += deviations[block]! * deviations[block - lag]!
    return sum
  }
  let [variance, span] = [covariance(0), 1]
  const byChance = variance / Math.sqrt(length)
  for (let lag = 1; lag < length / 4; lag += 1) {
    const next = covariance(lag)
    if (next <= byChance) break
    variance += 2 * next
    span += 2
  }
  // Deviations from the blocks' own mean are too small, by the share of the time that one cause covers.
  return { variance: variance / (1 - span / length), freedom: Math.max(2, length / span - 1) }
}

/** The point `z` deviations from the middle of a gamma distribution, after Wilson and Hilferty. */
function gammaPoint(shape: number, z: number): number {
  return shape * Math.max(0, 1 - 1 / (9 * shape) + z / (3 * Math.sqrt(shape))) ** 3
}

/** One-sided 95 % point of Student's distribution, by Fisher's expansion; right to 1 % from two degrees of freedom on. */
function student95(freedom: number): number {
  return Z95 + 1.524 / freedom + 1.42 / freedom ** 2 + 0.983 / freedom ** 3
}
