/** Roll call answers as they travel with a delta. `state/roll-call-answers.ts` merges them. */

/** The members that have answered one roll call. The bits are shared, so they must not be modified. */
export interface AnswerBitmap {
  readonly number: number
  readonly bits: Uint8Array
}

export interface AnswerBitmaps {
  /** A digest of the members for which the bits stand. */
  readonly members: { readonly high: number; readonly low: number }
  /** The newest roll calls, in descending order. */
  readonly calls: readonly AnswerBitmap[]
}
