/**
 * Parsers for flags that name a secret file. Secrets are not passed as arguments, which all users can see.
 */
import { readClusterSecrets, readSecrets } from '../node/settings/secret-file.js'
import { flagParser } from './flag-parser.js'

export const secretsIn = flagParser(readSecrets)
export const clusterSecretsIn = flagParser(readClusterSecrets)
