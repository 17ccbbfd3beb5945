import { unknownOption } from '../../base/options/invalid-option.js'
import { intendedName } from '../../base/options/nearest.js'

/** Creates a check that refuses misspelled keys. Other keys pass, because a file of test vectors has its own. */
export function typoCheck(names: Readonly<Record<string, true>>): (source: unknown, prefix?: string) => void {
  const known = Object.keys(names)
  return (source, prefix = '') => {
    const fields: Record<string, unknown> = Object(source)
    for (const [key, value] of Object.entries(fields)) {
      const meant = known.includes(key) ? undefined : intendedName(key, known)
      if (meant !== undefined && fields[meant] === undefined) throw unknownOption(prefix, key, value, meant)
    }
  }
}
