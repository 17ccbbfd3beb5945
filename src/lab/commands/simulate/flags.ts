/** Parsers for the flags of `skein simulate`. */
import { InvalidArgumentError } from 'commander'
import { whole } from '../../../cli/whole.js'
import { PLAN_LIMITS } from '../../sim/plan/plan.js'

export interface NodeRange {
  readonly min: number
  readonly max: number
}

export function atLeastOne(value: string): number {
  const count = whole(value)
  if (count < 1) throw new InvalidArgumentError('expected at least 1')
  return count
}

/** `5`, or `3..9`. */
export function nodeRange(value: string): NodeRange {
  const [, from, to] = /^(\d{1,9})(?:\.\.(\d{1,9}))?$/.exec(value) ?? []
  const [min, max] = [Number(from), Number(to ?? from)]
  if (!(min >= 1 && min <= max && max <= PLAN_LIMITS.nodesMax))
    throw new InvalidArgumentError(`expected N or MIN..MAX, from 1 to ${PLAN_LIMITS.nodesMax}`)
  return { min, max }
}

export function rangeText({ min, max }: NodeRange): string {
  return min === max ? `${min}` : `${min}..${max}`
}

/** Parses a repeatable `--set observersMax=2`. Values other than numbers and booleans stay strings. */
export function setting(
  value: string,
  before: Readonly<Record<string, unknown>> = {},
): Readonly<Record<string, unknown>> {
  const [, name, text] = /^(\w+)=(.+)$/.exec(value) ?? []
  if (name === undefined || text === undefined)
    throw new InvalidArgumentError('expected NAME=VALUE, as observersMax=2')
  if (text === 'true' || text === 'false') return { ...before, [name]: text === 'true' }
  return { ...before, [name]: /^\d*\.?\d+$/.test(text) ? Number(text) : text }
}

/** Longest first, so that a time is written with the largest one that fits. */
const UNITS_MS = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 } as const

/** `10m`, `90s`, `1h`, `500ms`. */
export function duration(value: string): number {
  const [, count, unit] = /^(\d{1,9})(h|ms|m|s)$/.exec(value) ?? []
  const ms = Number(count) * UNITS_MS[unit as keyof typeof UNITS_MS]
  if (!(ms > 0 && ms <= PLAN_LIMITS.faultsMsMax))
    throw new InvalidArgumentError('expected a time like 90s, 10m or 1h, at most 6h')
  return ms
}

export function durationFlag(ms: number): string {
  const [unit, size] = Object.entries(UNITS_MS).find(([, unitMs]) => ms % unitMs === 0) as [string, number]
  return `${ms / size}${unit}`
}
