/** Reads secrets and tokens, one per line. There are several lines during a rotation. */
import { BadText, readTextFile } from '../../base/options/text-file.js'
import { TRANSPORT_LIMITS } from '../../transport/limits.js'
import { BadSetting } from './bad-setting.js'

const FILE_BYTES_MAX = 64 * 1024
const { secretsMax, secretBytesMin, secretBytesMax } = TRANSPORT_LIMITS

const HOW_TO_MAKE = 'Keep only secrets, one per line; `openssl rand -hex 32` makes one'

/** Lines that others could know or guess. No pattern may match a random secret of any usual alphabet. */
const NO_SECRETS: readonly (readonly [pattern: RegExp, kind: string])[] = [
  [/(?!\t)\p{Cc}/u, 'binary data'],
  [/^\{\\rtf/, 'rich text'],
  [/^(#|\/\/|\/\*|<!--|;|--|REM\b).*\s|\s(#|\/\/)\s/, 'a comment'],
  [/^#+([a-z_-]+|[\da-f]{32,})$|^(\W)\2+$|^\[[a-z .-]+\]$|^[a-z _-]+:$/, 'a comment'],
  [
    /^((export )?[A-Z_]+=)?["']?(\$\{[\w.]+(:?[-?=].*)?\}|\$\((\w+|.* .*)\)|\$[A-Z_][A-Z\d_]*|%[A-Z_]+%|\$?\{\{.*\}\}|<[A-Za-z _-]+>)["']?$/,
    'a placeholder',
  ],
  [/^(#+|\/\/)([A-Z]?[a-z]+|[A-Z]+|\d+)([_:.-]+([A-Z]?[a-z]+|[A-Z]+|\d+))+$/, 'a comment'],
  [/[$#]\{([a-z]+:)?[A-Z][A-Z\d_]{5,}(:?[-?=+].*)?\}|^\$\{[a-z]+:[\w./-]+\}$/, 'a placeholder'],
  [/^(\$[a-z_]+|(__|@@?)[A-Z_]+\2|<%.*%>|<[a-z]+([ _-][a-z\d]+)+>)$/, 'a placeholder'],
  [/^(export )?[A-Z_]*(SECRET|TOKEN)[A-Z_]*=$/, 'a placeholder'],
  [/^(change|replace)[ _-]?(me|this|with)/i, 'a placeholder'],
]

/** Strips whitespace around each line. Errors never quote a line. */
function secretLines(text: string): readonly string[] {
  const lines = text.split('\n').map((line) => line.trim())
  for (const [i, line] of lines.entries()) {
    const [, kind] = NO_SECRETS.find(([pattern]) => pattern.test(line)) ?? []
    if (kind !== undefined) throw new BadSetting(`line ${i + 1} has ${kind}. ${HOW_TO_MAKE}`)
  }
  const secrets = lines.filter((line) => line !== '')
  if (secrets.length === 0) throw new BadSetting('there is nothing in it')
  return secrets
}

function textIn(file: string): string {
  try {
    return readTextFile(file, FILE_BYTES_MAX)
  } catch (error) {
    if (!(error instanceof BadText)) throw error
    // Without a cause, the content is at fault, such as random bytes.
    throw new BadSetting(`it cannot be read: ${error.message}${error.cause ? '' : `. ${HOW_TO_MAKE}`}`)
  }
}

export function readSecrets(file: string): readonly string[] {
  return secretLines(textIn(file))
}

export function readClusterSecrets(file: string): readonly string[] {
  return checkSecrets(readSecrets(file))
}

/** Parses `SKEIN_SECRET`. It has the lines of a secret file, and a line may be `false`. */
export function parseClusterSecrets(text: string): readonly (string | false)[] {
  return checkSecrets(secretLines(text).map((line) => line.toLowerCase() !== 'false' && line))
}

function checkSecrets<Secret extends string | false>(secrets: readonly Secret[]): readonly Secret[] {
  const expected = `expected 1 to ${secretsMax} lines, each a secret of ${secretBytesMin} to ${secretBytesMax} bytes`
  if (secrets.length > secretsMax) throw new BadSetting(`it has ${secrets.length} lines: ${expected}`)
  for (const [i, secret] of secrets.entries()) {
    if (secret === false) continue
    const bytes = Buffer.byteLength(secret)
    if (bytes < secretBytesMin || bytes > secretBytesMax)
      throw new BadSetting(`secret ${i + 1} has ${bytes} bytes: ${expected}`)
  }
  return secrets
}
