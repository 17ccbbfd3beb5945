/** Reads secrets from a file, one per line. A file has several lines during a rotation. */

import { warnOfSetting } from '../../options/setting-warning.js'
import { BadText, readBytes, textOf } from '../../options/text-file.js'
import { TRANSPORT_LIMITS } from '../../transport/limits.js'
import { BadSetting } from './bad-setting.js'

const FILE_BYTES_MAX = 64 * 1024
const { secretsMax, secretBytesMin, secretBytesMax } = TRANSPORT_LIMITS

/** Lines that a person did not mean as a secret. The padding of Base64 is no assignment. */
const NO_SECRETS: readonly (readonly [pattern: RegExp, kind: string])[] = [
  [/^(#|\/\/|;|--|REM\b).*\s|^#[a-z_-]+([:=].*)?$/i, 'a comment or a header'],
  [/^([^a-z0-9])\1+$|^\[[\w .-]+\]$|^[a-z _-]+:$/i, 'a heading or a separator'],
  [/^(export |set )?[\w.-]*(secret|token|password|key)[\w.-]*\s*[=:]\s*[^=]/i, 'an assignment'],
  [/^(\$\{.*\}|\$\(.*\)|\$[A-Z_]+|\{\{.*\}\}|<[\w -]+>)$/, 'a placeholder'],
  [/^(["']).*\1,?$|^[{[]\s*"/, 'quoted text'],
  [/\s(#|\/\/)\s/, 'a value with a comment'],
]

/** Such a line still counts, because it may be the only secret that this node shares with the others. */
function warnOfNoSecrets(file: string, bytes: Buffer): void {
  if (plainLinesOrNone(bytes).length === 0) return
  for (const [i, line] of textOf(bytes).split('\n').entries()) {
    const [, kind] = NO_SECRETS.find(([pattern]) => pattern.test(line.trim())) ?? []
    if (kind !== undefined)
      return warnOfSetting(
        `Line ${i + 1} of ${file} looks like ${kind}, but the whole line counts as a secret. Keep only the secrets in that file, one per line`,
      )
  }
}

function readFile(file: string): Buffer {
  const bytes = orBadSetting(() => readBytes(file, FILE_BYTES_MAX))
  warnOfNoSecrets(file, bytes)
  return bytes
}

/** Strips byte order marks and surrounding whitespace. */
export function readSecrets(file: string): readonly string[] {
  return orBadSetting(() => plainLines(readFile(file)))
}

/**
 * Reads the cluster secrets. Version 0.1.0 keeps byte order marks and whitespace, and accepts binary files.
 * Its reading of the file is appended, so that old and new nodes share a secret.
 */
export function readClusterSecrets(file: string): readonly string[] {
  const bytes = readFile(file)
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
