/** The `entities` command. Lists and exports come in pages, so neither side holds more than one. */

import { oneOf } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { Reader } from '../../base/options/reader.js'
import type {
  CheckingEntityOperator,
  ImportFinding,
  NamingOperator,
  StoredEntity,
  StoredName,
} from '../../cluster/entity-operator.js'
import type { Operator } from '../../cluster/operator.js'
import { CONTROL_LIMITS } from './limits.js'

/** `names` lists what has stored state. `exportStored` exports a name that no member declares. */
export type EntityRequest = {
  /** For every action but names. */
  readonly name?: string
} & (
  | { readonly action: 'names' }
  | {
      readonly action: 'list' | 'export' | 'exportStored'
      /** For list and export: the `next` of the previous page. */
      readonly after?: string | undefined
    }
  | {
      readonly action: 'show' | 'delete'
      /** For show and delete. */
      readonly id: string
    }
  | {
      readonly action: 'check' | 'import'
      /** For import and check. */
      readonly entities: readonly StoredEntity[]
    }
)

export interface EntityResult {
  /** How many entities were returned, checked, deleted or imported. */
  readonly count: number
  readonly entities?: readonly (StoredEntity & { readonly isRunning?: boolean })[]
  /** The `after` of the next page. Absent on the last one. */
  readonly next?: string
  /** The running entities whose changes since their last snapshot are missing. */
  readonly stale?: readonly string[]
  /** The result of `names`. */
  readonly names?: readonly StoredName[]
  /** The result of `check`. */
  readonly findings?: readonly ImportFinding[]
}

const ARGUMENTS = {
  names: [],
  list: ['name', 'after'],
  export: ['name', 'after'],
  exportStored: ['name', 'after'],
  show: ['name', 'id'],
  delete: ['name', 'id'],
  import: ['name', 'entities'],
  check: ['name', 'entities'],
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
    return { count: names.length, names }
  }
  const stored = operator.entities(request.name!) as CheckingEntityOperator
  const stale: string[] = []
  stored.onStale = (id) => void stale.push(id)
  const result = await execute(stored, request)
  return stale.length === 0 ? result : { ...result, stale }
}

async function execute(
  stored: CheckingEntityOperator,
  request: Exclude<EntityRequest, { action: 'names' }>,
): Promise<EntityResult> {
  switch (request.action) {
    case 'list':
    case 'export':
    case 'exportStored':
      return firstPage(stored[request.action]({ after: request.after }))
    case 'show': {
      const entity = await stored.show(request.id)
      return entity === undefined ? { count: 0, entities: [] } : { count: 1, entities: [entity] }
    }
    case 'delete':
      return { count: Number(await stored.delete(request.id)) }
    case 'check':
    case 'import':
      if (!Array.isArray(request.entities)) throw new InvalidOptionError('entities', '(not shown)', 'a list')
      if (request.action === 'import') return { count: await stored.import(request.entities) }
      return { count: request.entities.length, findings: await stored.check(request.entities) }
  }
}

async function firstPage(all: AsyncIterable<StoredEntity>): Promise<EntityResult> {
  const entities: StoredEntity[] = []
  const untilMs = performance.now() + CONTROL_LIMITS.entityPageMs
  let length = 0
  for await (const entity of all) {
    entities.push(entity)
    length += JSON.stringify(entity).length
    if (length >= CONTROL_LIMITS.entityPageLength || performance.now() > untilMs)
      return { count: entities.length, entities, next: entity.id }
  }
  return { count: entities.length, entities }
}
