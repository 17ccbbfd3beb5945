/**
 * Recognises a spreadsheet's unlabelled sum or average row, which otherwise looks like a heartbeat.
 * `csv-rows.ts` passes in each row's send time, and the decoder rejects a file with such a row.
 */

/** In a shorter file, an ordinary row can equal the sum of the others. */
const ROWS_MIN = 10
/** Allows for an average that was rounded to milliseconds. */
const MEAN_ERROR_US = 1000

export class SummaryRows {
  private rows = 0
  private sumUs = 0
  private lastUs = 0
  /** Only the row with the highest send time can be a sum. */
  private highestUs = 0
  private highestRow = 0
  private sumAboveHighestUs = 0

  add(sentUs: number): void {
    this.rows += 1
    if (sentUs > this.highestUs) {
      this.highestUs = sentUs
      this.highestRow = this.rows
      this.sumAboveHighestUs = this.sumUs
    }
    this.sumUs += sentUs
    this.lastUs = sentUs
  }

  /** Describes the summary row, or returns undefined if there is none. */
  find(): string | undefined {
    const { rows, sumUs, highestUs, highestRow } = this
    if (rows <= ROWS_MIN) return undefined
    const isSum = (us: number): boolean => Math.abs(highestUs / us - 1) < 1e-9
    if (isSum(sumUs - highestUs) || (highestRow > ROWS_MIN && isSum(this.sumAboveHighestUs)))
      return `${highestRow === rows ? 'the last row' : `data row ${highestRow}`} is a totals row`
    const isMean = highestRow === rows - 1 && Math.abs(this.lastUs - sumUs / rows) < MEAN_ERROR_US
    return isMean ? 'the last row is the average of the others' : undefined
  }
}
