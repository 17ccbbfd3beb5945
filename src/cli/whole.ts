import { parseWhole } from '../node/settings/kinds.js'
import { flagParser } from './flag-parser.js'

/** Digits only: no sign, no fraction, no exponent. At most 999,999,999. */
export const whole: (text: string) => number = flagParser(parseWhole)
