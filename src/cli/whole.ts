import { InvalidArgumentError } from 'commander'

/** Digits only: no sign, no fraction, no exponent. At most 999,999,999. */
export function whole(value: string): number {
  if (!/^\d{1,9}$/.test(value)) throw new InvalidArgumentError('expected a whole number from 0 to 999999999')
  return Number(value)
}
