/** Warns of `SKEIN_*` variables that have no effect. They are no errors, because other software may set them. */
import { intendedName, nearest } from '../../base/options/nearest.js'
import { warnOfSetting } from '../../base/options/setting-warning.js'
import { variableOf } from './kinds.js'
import { SETTINGS } from './table.js'
import { INLINE_TLS_VARIABLES } from './tls.js'

export type Environment = Readonly<Record<string, string | undefined>>

const KNOWN = [...Object.keys(SETTINGS).map(variableOf), ...INLINE_TLS_VARIABLES]

/** The variables of the operator commands, the load test, the build and the test suite. */
const OTHER_USES = /^SKEIN_(TOKEN|CA_FILE|DILATION|REQUIRE_NATIVE|VERBOSE|WERROR|CI|(TEST|DOWNLOAD)_\w+)$/

/** Kubernetes sets these for each service whose name starts with `skein`. */
function isServiceLink(variable: string, value: string): boolean {
  return (
    /_SERVICE_(HOST|PORT)|_PORT_\d+_/.test(variable) || (variable.endsWith('_PORT') && value.includes('://'))
  )
}

export function warnOfUnknownVariables(env: Environment): void {
  for (const [variable, value] of Object.entries(env)) {
    if (value === undefined || !/^SKEIN_/i.test(variable) || KNOWN.includes(variable)) continue
    if (OTHER_USES.test(variable) || isServiceLink(variable, value)) continue
    const meant = intendedVariable(variable)
    const advice = meant === undefined ? 'Remove it, or see `skein agent --help`' : `Did you mean ${meant}?`
    warnOfSetting(`${variable} is ignored, because skein has no such variable. ${advice}`)
  }
}

function intendedVariable(variable: string): string | undefined {
  const [typed = '', ...names] = [variable, ...KNOWN].map((name) => name.slice('SKEIN_'.length).toUpperCase())
  if (typed === 'NAME') return 'SKEIN_CLUSTER'
  const meant =
    names.find((name) => name === `${typed}_FILE` || typed === `NO_${name}`) ??
    intendedName(typed, names) ??
    nearest(typed, names) ??
    names.find((name) => name.startsWith(`${typed}_`)) ??
    names.findLast((name) => typed.startsWith(`${name}_`))
  return meant && `SKEIN_${meant}`
}
