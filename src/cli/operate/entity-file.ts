/** The file of `skein entities export`: one JSON object per line. */
import { createReadStream } from 'node:fs'
import { errorText } from '../../base/errors.js'
import { inexactNumberIn, jsonSizeFault } from '../../base/options/json-text.js'
import { decodeText } from '../../base/options/text-file.js'
import { checkStoredEntity, type StoredEntity } from '../../cluster/entity-operator.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import { readLines, withFinalNewline } from '../../operate/control-socket/line-reader.js'
import { wrongUsage } from './operator-error.js'

/** Also escapes the control characters and line separators that JSON allows, for terminals and editors. */
export function jsonText(value: unknown, indent?: number): string {
  const escaped = (one: string) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`
  return JSON.stringify(value, undefined, indent).replace(/[\x7f-\x9f\u2028\u2029]/g, escaped)
}

export interface EntityPage {
  /** The `name` of its lines, in an export of all names. */
  name?: string | undefined
  readonly entities: StoredEntity[]
  readonly lineNumbers: number[]
}

export function sourceText(path: string): string {
  return path === '-' ? 'standard input' : path
}

/**
 * Yields the entities of a file, or of standard input for `-`, in pages of one name. A page is emptied before the next one
 * is read, because the heap may have room for only one. Throws `OperatorError`.
 */
export async function* readPages(path: string, hasNames = false): AsyncGenerator<EntityPage> {
  let page: EntityPage = { entities: [], lineNumbers: [] }
  let [length, lineNumber] = [0, 1]
  function* flush() {
    yield page
    page.entities.length = 0
    page = { entities: [], lineNumbers: [] }
    length = 0
  }
  try {
    for await (const line of linesOf(path === '-' ? process.stdin : createReadStream(path))) {
      if (line.trim() !== '') {
        const { name, entity } = entityIn(line, hasNames)
        if (page.entities.length > 0 && name !== page.name) yield* flush()
        page.name = name
        page.entities.push(entity)
        page.lineNumbers.push(lineNumber)
      }
      lineNumber += 1
      length += line.length
      if (length >= CONTROL_LIMITS.entityPageLength) yield* flush()
    }
  } catch (error) {
    const where = 'syscall' in (error as Error) ? '' : `line ${lineNumber} of `
    throw wrongUsage(`${where}${sourceText(path)} cannot be read: ${errorText(error)}`)
  }
  yield page
}

function entityIn(line: string, hasName: boolean): { name: string | undefined; entity: StoredEntity } {
  const parsed = parse(line)
  const { name, ...rest } = Object(parsed)
  if (hasName && typeof name !== 'string')
    throw new Error('it has no name; to import one name, pass that instead of --all')
  if (!hasName && name !== undefined)
    throw new Error('it is from `skein entities export --all`; import it with --all')
  const entity = checkStoredEntity(hasName ? rest : parsed)
  const fault = inexactNumberIn(line)
  if (fault !== undefined) throw new Error(fault)
  return { name, entity }
}

function parse(line: string): unknown {
  try {
    return JSON.parse(line.trim())
  } catch {
    throw new Error('it is not JSON; expected one object per line, as `skein entities export` prints them')
  }
}

async function* linesOf(input: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const { entityLineBytesMax } = CONTROL_LIMITS
  const tooLong = () => new Error(`it is longer than ${entityLineBytesMax} bytes`)
  for await (const line of readLines(withFinalNewline(input), entityLineBytesMax, tooLong)) {
    const fault = jsonSizeFault(line.length, 'this command')
    if (fault !== undefined) throw new Error(fault)
    yield decodeText(line)
  }
}
