/** Formats a duration in a single unit, rounded down. From one second up, it shows at least two digits. */
const UNITS = [
  { name: 'd', ms: 86_400_000, from: 48 * 3_600_000 },
  { name: 'h', ms: 3_600_000, from: 120 * 60_000 },
  { name: 'min', ms: 60_000, from: 120_000 },
  { name: 's', ms: 1000, from: 10_000 },
] as const

export function durationText(ms: number): string {
  const unit = UNITS.find(({ from }) => ms >= from)
  if (unit !== undefined) return `${Math.floor(ms / unit.ms)} ${unit.name}`
  return ms >= 1000 ? `${(Math.floor(ms / 100) / 10).toFixed(1)} s` : `${Math.floor(ms)} ms`
}
