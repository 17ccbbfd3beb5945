/** Formats work counts for both the terminal and the HTML report. */

/** Shows fewer decimals as the mean grows. */
export function meanText(mean: number): string {
  return mean.toLocaleString('en', { maximumFractionDigits: mean < 1 ? 2 : mean < 100 ? 1 : 0 })
}

/** Lists the means above zero in descending order. A no-break space joins each to its name. */
export function breakdownText(means: Readonly<Record<string, number>>): string {
  return Object.entries(means)
    .filter(([, mean]) => mean > 0)
    .sort(([, a], [, b]) => b - a)
    .map(([name, mean]) => `${meanText(mean)}\u00a0${name}`)
    .join(', ')
}
