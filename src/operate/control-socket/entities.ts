/** The `entities` command. Lists and exports come in pages. The pages of an export continue one cut. */

import { randomUUID } from 'node:crypto'
import { oneOf } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { Reader } from '../../base/options/reader.js'
import type {
  CheckingEntityOperator,
  ImportFinding,
  ListedMessage,
  NamingOperator,
  StoredEntity,
  StoredName,
} from '../../cluster/entity-operator.js'
import type { Operator } from '../../cluster/operator.js'
import { CONTROL_LIMITS } from './limits.js'

/**
 * `names` lists what has stored state, and `exportAll` exports it. `exportStored` exports a name that no member declares.
 * `post` sends the messages of entities that were imported without them.
 */
export type EntityRequest = {
  /** For every action but names and exportAll. */
  readonly name?: string
} & (
  | { readonly action: 'names' }
  | {
      readonly action: 'list' | 'export' | 'exportStored' | 'exportAll'
      /** For list and export: the `next` of the previous page. An export continues only on its node, within a minute. */
      readonly after?: string | undefined
    }
  | {
      readonly action: 'show' | 'delete'
      /** For show and delete. */
      readonly id: string
    }
  | {
      readonly action: 'check' | 'import' | 'post'
      /** For import, check and post. */
      readonly entities: readonly StoredEntity[]
    }
  | { readonly action: 'messages'; readonly id?: string | undefined; readonly after?: string | undefined }
  | { readonly action: 'deleteMessage'; readonly message: string }
)

export interface EntityResult {
  /** How many entities were returned, checked, deleted or imported. */
  readonly count: number
  readonly entities?: readonly (StoredEntity & { readonly isRunning?: boolean; readonly name?: string })[]
  /** The `after` of the next page. Absent on the last one. */
  readonly next?: string | undefined
  /** The running entities whose changes since their last snapshot are missing. */
  readonly stale?: readonly string[]
  /** The result of `names`. */
  readonly names?: readonly StoredName[]
  /** With `names`: the node knows `exportAll`. */
  readonly canExportAll?: boolean
  /** For `check`: whether the cluster knows the action `post`. */
  readonly canPost?: boolean
  /** The result of `check`. */
  readonly findings?: readonly ImportFinding[]
  /** The result of `messages`. */
  readonly messages?: readonly ListedMessage[]
}

const ARGUMENTS = {
  names: [],
  list: ['name', 'after'],
  export: ['name', 'after'],
  exportStored: ['name', 'after'],
  exportAll: ['after'],
  show: ['name', 'id'],
  delete: ['name', 'id'],
  import: ['name', 'entities'],
  post: ['name', 'entities'],
  check: ['name', 'entities'],
  messages: ['name', 'id', 'after'],
  deleteMessage: ['name', 'message'],
} as const
const actionCheck = oneOf(Object.keys(ARGUMENTS) as EntityRequest['action'][])

/** Validates the request, which is untrusted. Rejects with a `SkeinError`. */
export async function executeEntityRequest(
  operator: Operator,
  request: EntityRequest,
): Promise<EntityResult> {
  // The reader rejects the fields of other actions.
  new Reader(request, '', ['action', ...ARGUMENTS[actionCheck(request?.action, 'action')]])
  if (request.action === 'names') {
    const names = await (operator as Operator & NamingOperator).storedNames()
    return { count: names.length, names, canExportAll: true }
  }
  const { action, after } = request as { action: string; after?: unknown }
  if (action.startsWith('export') && String(after).startsWith(CURSOR_START))
    return nextPage(takeCursor(after as string))
  const stale: string[] = []
  const onStale = (id: string) => void stale.push(id)
  if (request.action === 'exportAll') {
    if (after !== undefined) throw new InvalidOptionError('after', after, 'the `next` of the previous page')
    return nextPage({
      lines: (operator as Operator & NamingOperator).exportAll(onStale)[Symbol.asyncIterator](),
      stale,
    })
  }
  const stored = operator.entities(request.name!) as CheckingEntityOperator
  stored.onStale = onStale
  switch (request.action) {
    case 'list': {
      const lines = stored.list({ after: request.after })[Symbol.asyncIterator]()
      return pageOf(lines, (last) => last.id)
    }
    case 'export':
    case 'exportStored':
      return nextPage({
        lines: stored[request.action]({ after: request.after })[Symbol.asyncIterator](),
        stale,
      })
    case 'show': {
      const entity = await stored.show(request.id)
      return withStale(
        entity === undefined ? { count: 0, entities: [] } : { count: 1, entities: [entity] },
        stale,
      )
    }
    case 'delete':
      return { count: Number(await stored.delete(request.id)) }
    case 'messages':
      return stored.messages.list(request.id, request.after)
    case 'deleteMessage':
      return { count: Number(await stored.messages.delete(request.message)) }
    case 'check':
    case 'import':
    case 'post':
      if (!Array.isArray(request.entities)) throw new InvalidOptionError('entities', '(not shown)', 'a list')
      if (request.action === 'import') return { count: await stored.import(request.entities) }
      if (request.action === 'check')
        return {
          count: request.entities.length,
          findings: await stored.check(request.entities),
          canPost: stored.canPost,
        }
      await stored.post(request.entities)
      return { count: request.entities.length }
  }
}

/** An export between two of its pages. */
interface Cursor {
  readonly lines: AsyncIterator<StoredEntity>
  readonly stale: string[]
  timer?: NodeJS.Timeout
}

/** No id has a control character. */
const CURSOR_START = '\t'
/** By their random names, the oldest first. */
const cursors = new Map<string, Cursor>()

function takeCursor(name: string): Cursor {
  const cursor = cursors.get(name)
  const { exportsMax, exportIdleMs } = CONTROL_LIMITS
  const expected = `the latest \`next\` of an export on this node, which keeps ${exportsMax} exports for ${exportIdleMs} ms each. Start the export again`
  if (cursor === undefined) throw new InvalidOptionError('after', '(not shown)', expected)
  cursors.delete(name)
  clearTimeout(cursor.timer)
  return cursor
}

async function nextPage(cursor: Cursor): Promise<EntityResult> {
  const keep = () => {
    const name = CURSOR_START + randomUUID()
    if (cursors.size >= CONTROL_LIMITS.exportsMax) takeCursor([...cursors.keys()][0]!)
    cursors.set(name, cursor)
    cursor.timer = setTimeout(() => cursors.delete(name), CONTROL_LIMITS.exportIdleMs).unref()
    return name
  }
  return withStale(await pageOf(cursor.lines, keep), cursor.stale)
}

function withStale(result: EntityResult, stale: string[]): EntityResult {
  return stale.length === 0 ? result : { ...result, stale: stale.splice(0) }
}

async function pageOf(
  lines: AsyncIterator<StoredEntity>,
  nextAfter: (last: StoredEntity) => string,
): Promise<EntityResult> {
  const entities: StoredEntity[] = []
  const untilMs = performance.now() + CONTROL_LIMITS.entityPageMs
  let length = 0
  for (let line = await lines.next(); !line.done; line = await lines.next()) {
    entities.push(line.value)
    length += JSON.stringify(line.value).length
    if (length >= CONTROL_LIMITS.entityPageLength || performance.now() > untilMs)
      return { count: entities.length, entities, next: nextAfter(line.value) }
  }
  return { count: entities.length, entities }
}
