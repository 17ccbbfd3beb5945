/** Adapts the library's setting parsers to commander, which adds the flag's name to the error. */
import { InvalidArgumentError } from 'commander'
import { isSkeinError } from '../base/errors.js'
import { BadSetting } from '../node/settings/bad-setting.js'
import { readVariables } from '../node/settings/from-env.js'
import { parseWhole } from '../node/settings/kinds.js'
import { readClusterSecrets, readSecrets } from '../node/settings/secret-file.js'
import { secretOf } from '../node/settings/settings.js'

export function flagParser<T>(parse: (text: string, before?: T) => T): (text: string, before?: T) => T {
  return (text, before) => {
    try {
      return parse(text, before)
    } catch (error) {
      throw error instanceof BadSetting || isSkeinError(error)
        ? new InvalidArgumentError(error.message)
        : error
    }
  }
}

/** Digits only: no sign, no fraction, no exponent. At most 999,999,999. */
export const whole: (text: string) => number = flagParser(parseWhole)

// Parsers for flags that name a secret file. Secrets are not passed as arguments, which all users can see.

export const secretsIn = flagParser(readSecrets)
export const clusterSecretsIn = flagParser(readClusterSecrets)

/** Reads `SKEIN_SECRET`. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function secretsFromEnv(): ReturnType<typeof secretOf> {
  return secretOf(readVariables({ SKEIN_SECRET: process.env['SKEIN_SECRET'] }))
}
