/** Reads the values and headers of `skein call`. */

import { jsonSizeFault } from '../../base/options/json-text.js'
import { BadText, decodeText, readTextFile } from '../../base/options/text-file.js'
import { readAtMost } from '../../base/platform/read-at-most.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import { LineReader } from '../../operate/control-socket/line-reader.js'
import { wrongUsage } from '../operate/operator-error.js'
import { bytesOf, type Encoding } from './encodings.js'

/** The argument that stands for standard input. */
export const STDIN = '-'

const VALUE_BYTES_MAX = MESSAGING_LIMITS.messageBytesMax
const HEADER_FILE_BYTES_MAX = 64 * 1024

const tooLong = (source: string) =>
  wrongUsage(`${source} has more than ${VALUE_BYTES_MAX / 1024 ** 2} MiB, which is the limit for one value`)

/** No argument means no bytes, which a typed handler receives as `undefined`. */
export async function oneValue(argument: string | undefined, encoding: Encoding): Promise<Uint8Array> {
  if (argument !== STDIN)
    return argument === undefined ? new Uint8Array(0) : bytesOf(argument, encoding, 'the value')
  const bytes = await readAtMost(process.stdin, VALUE_BYTES_MAX)
  if (bytes === undefined) throw tooLong('standard input')
  return encoding === 'text'
    ? bytes
    : bytesOf(textIn(bytes, encoding, 'standard input').trim(), encoding, 'standard input')
}

/** Yields a value for each line of standard input that is not blank, as fast as the handler reads them. */
export async function* valuesOfLines(encoding: Encoding): AsyncGenerator<Uint8Array> {
  let count = 0
  const source = () => `line ${count + 1} of standard input`
  const reader = new LineReader(VALUE_BYTES_MAX, (line) =>
    textIn(line, encoding, source()).replace(/\r$/, ''),
  )
  function* valuesIn(chunk: Buffer) {
    reader.push(chunk)
    for (let line = reader.next(); line !== undefined; line = reader.next(), count += 1)
      if (line.trim() !== '') yield bytesOf(line, encoding, source())
    if (reader.isTooLong) throw tooLong(source())
  }
  for await (const chunk of process.stdin) yield* valuesIn(chunk)
  yield* valuesIn(Buffer.from('\n'))
}

function textIn(bytes: Uint8Array, encoding: Encoding, source: string): string {
  const refusal = (why: string) => wrongUsage(`${source} cannot be read: ${why}`)
  const isParsed = encoding === 'json' || encoding === 'structured'
  const sizeFault = isParsed ? jsonSizeFault(bytes.length, 'this command') : undefined
  if (sizeFault !== undefined) throw refusal(sizeFault)
  try {
    return decodeText(bytes)
  } catch (error) {
    throw refusal((error as BadText).message)
  }
}

/** Errors never quote a header, which may hold a token. */
export function headersOf(given: readonly string[], file: string | undefined): Record<string, string> {
  const lines = [...(file === undefined ? [] : linesIn(file)), ...given]
  return Object.fromEntries(
    lines.map((line) => {
      const [, name, value] = /^\s*([^:=\s]+)\s*[:=](.*)$/s.exec(line) ?? []
      if (name === undefined) throw wrongUsage('a header has no name or no colon. Write it as "name: value"')
      return [name, value!.trim()]
    }),
  )
}

function linesIn(file: string): string[] {
  try {
    return readTextFile(file, HEADER_FILE_BYTES_MAX)
      .split('\n')
      .filter((line) => line.trim() !== '')
  } catch (error) {
    throw error instanceof BadText
      ? wrongUsage(`--header-file ${file} cannot be read: ${error.message}`)
      : error
  }
}
