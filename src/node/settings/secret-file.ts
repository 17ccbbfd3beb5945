/** Reads secrets from a file, one per line. A file has several lines during a rotation. */

import { BadText, readBytes, textOf } from '../../options/text-file.js'
import { TRANSPORT_LIMITS } from '../../transport/limits.js'
import { BadSetting } from './bad-setting.js'

const FILE_BYTES_MAX = 64 * 1024
const { secretsMax, secretBytesMin, secretBytesMax } = TRANSPORT_LIMITS

/** Strips byte order marks and surrounding whitespace. */
export function readSecrets(file: string): readonly string[] {
  return orBadSetting(() => plainLines(readBytes(file, FILE_BYTES_MAX)))
}

/**
 * Reads the cluster secrets. Version 0.1.0 keeps byte order marks and whitespace, and accepts binary files.
 * Its reading of the file is appended, so that old and new nodes share a secret.
 */
export function readClusterSecrets(file: string): readonly string[] {
  const bytes = orBadSetting(() => readBytes(file, FILE_BYTES_MAX))
  const verbatim = verbatimLines(bytes)
  if (verbatim.length === 0) return checkSecrets(orBadSetting(() => plainLines(bytes)))
  const plain = plainLinesOrNone(bytes).filter(hasValidLength).slice(0, secretsMax)
  if (plain.length === secretsMax && !verbatim.some((line) => plain.includes(line))) {
    throw new BadSetting(
      `each of its ${secretsMax} secrets has blanks or a byte order mark around it, which older nodes treat as part of the secret. Accepting both forms would exceed the limit. Remove one line`,
    )
  }
  return [...new Set([...plain, ...verbatim])].slice(0, secretsMax)
}

function plainLines(bytes: Buffer): readonly string[] {
  const lines = textOf(bytes)
    .split('\n')
    .map((line) => line.trim())
  const secrets = lines.filter((line) => line !== '')
  if (secrets.length === 0) throw new BadSetting('there is nothing in it')
  return secrets
}

/** Returns nothing for a binary file, in which a "line" would be a weaker secret than intended. */
function plainLinesOrNone(bytes: Buffer): readonly string[] {
  try {
    const lines = plainLines(bytes)
    return lines.some((line) => /(?!\t)\p{Cc}/u.test(line)) ? [] : lines
  } catch (error) {
    if (error instanceof BadText) return []
    throw error
  }
}

/** The secrets as 0.1.0 reads them, or none if it rejects the file. Blank lines are guessable, and dropped. */
function verbatimLines(bytes: Buffer): readonly string[] {
  const lines = bytes
    .toString()
    .split(/\r?\n/)
    .filter((line) => line !== '')
  if (lines.length > secretsMax || !lines.every(hasValidLength)) return []
  return lines.filter((line) => line.replaceAll('\0', '').trim() !== '')
}

function hasValidLength(secret: string): boolean {
  const bytes = Buffer.byteLength(secret)
  return bytes >= secretBytesMin && bytes <= secretBytesMax
}

function checkSecrets(secrets: readonly string[]): readonly string[] {
  const expected = `expected 1 to ${secretsMax} lines, each a secret of ${secretBytesMin} to ${secretBytesMax} bytes`
  if (secrets.length > secretsMax) throw new BadSetting(`it has ${secrets.length} lines: ${expected}`)
  const wrong = secrets.findIndex((secret) => !hasValidLength(secret))
  if (wrong === -1) return secrets
  const bytes = Buffer.byteLength(secrets[wrong]!)
  throw new BadSetting(`secret ${wrong + 1} has ${bytes} bytes: ${expected}`)
}

function orBadSetting<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw error instanceof BadText ? new BadSetting(`it cannot be read: ${error.message}`) : error
  }
}
