/** Recognises an option of `joinCluster` at the wrong level, or under the name of its flag. */

import { InvalidOptionError, redacted } from '../base/options/invalid-option.js'
import { intendedName } from '../base/options/nearest.js'
import { DETECTION_DEFAULTS } from '../cluster/detection/targets.js'
import { OPTION_NAMES } from '../cluster/options/resolve.js'
import { TIME_NAMES } from '../cluster/options/strategies.js'
import { BOOTSTRAP_NAMES } from '../discovery/bootstrap/options.js'
import { MESSAGING_NAMES } from '../messaging/check-options.js'
import { MANAGEMENT_NAMES } from '../operate/management/options.js'
import { DIAL_DEFAULTS, HEARTBEAT_DEFAULTS } from '../transport/defaults.js'

/** The options that refuse unknown fields. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  heartbeat: [...Object.keys(HEARTBEAT_DEFAULTS), 'without'],
  detection: Object.keys(DETECTION_DEFAULTS),
  dial: Object.keys(DIAL_DEFAULTS),
  messaging: MESSAGING_NAMES,
  management: MANAGEMENT_NAMES,
  bootstrap: BOOTSTRAP_NAMES,
}

const ALIASES = {
  cluster: 'name',
  clusterName: 'name',
  port: 'listen',
  address: 'listen',
  secretFile: 'secret',
}

/** Maps each name that a user may write to the place where it belongs. Later entries take precedence. */
function places(): ReadonlyMap<string, string> {
  const groups = Object.entries({ ...GROUPS, tls: ['cert', 'key', 'ca', 'crl', 'pfx', 'passphrase'] })
  return new Map<string, string>([
    ...groups.flatMap(([group, names]) =>
      names.flatMap((name) => [name, `${group}_${name}`].map((key) => [key, `${group}.${name}`] as const)),
    ),
    ...[...Object.keys(TIME_NAMES), 'quorumSize', 'downIfAlone', 'lease'].map(
      (name) => [name, `${name} in the options of the downing strategy`] as const,
    ),
    ...OPTION_NAMES.map((name) => [name, `${name} at the top level`] as const),
  ])
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. It leaves other unknown names to the validation of their level. */
export function refuseMisplacedOptions(options: unknown): void {
  checkLevel(options, OPTION_NAMES, '', ALIASES)
  for (const [group, known] of Object.entries(GROUPS))
    checkLevel((options as Record<string, unknown> | undefined)?.[group], known, `${group}.`)
}

function checkLevel(source: unknown, known: readonly string[], prefix: string, aliases = {}): void {
  if (typeof source !== 'object' || source === null) return
  for (const [key, value] of Object.entries(source)) {
    if (known.includes(key) || intendedName(key, known) !== undefined) continue
    const all = new Map([...places(), ...Object.entries<string>(aliases)])
    const meant = all.get(key) ?? all.get(intendedName(key, [...all.keys()]) ?? key)
    if (meant !== undefined)
      throw new InvalidOptionError(prefix + key, redacted(value), `${meant} (no option has this name)`)
  }
}
