/** Formats durations and counts for the terminal and for HTML pages. */
export const MISSING = '–'

export function timeText(ms: number): string {
  if (!Number.isFinite(ms)) return MISSING
  if (ms < 1000) return `${digits(ms, 3)} ms`
  return ms < 120_000 ? `${digits(ms / 1000, 3)} s` : `${digits(ms / 60_000, 3)} min`
}

export function countText(value: number): string {
  return Number.isFinite(value) ? digits(value, 3) : MISSING
}

export function digits(value: number, significant: number): string {
  return value.toLocaleString('en', { maximumSignificantDigits: significant })
}
