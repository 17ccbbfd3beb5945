/**
 * Parsers for flags that name a secret file. Secrets are not passed as arguments, which all users can see.
 */
import { readVariables } from '../node/settings/from-env.js'
import { readClusterSecrets, readSecrets } from '../node/settings/secret-file.js'
import { secretOf } from '../node/settings/settings.js'
import { flagParser } from './flag-parser.js'

export const secretsIn = flagParser(readSecrets)
export const clusterSecretsIn = flagParser(readClusterSecrets)

/** Reads `SKEIN_SECRET`. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function secretsFromEnv(): ReturnType<typeof secretOf> {
  return secretOf(readVariables({ SKEIN_SECRET: process.env['SKEIN_SECRET'] }))
}
