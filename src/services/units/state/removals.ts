/**
 * A record without digests cannot show whether a handler has deleted a field. The source text of the handlers can show
 * that they remove it, and therefore expect states without it. A function that they call is not visible.
 */
import { processWide } from '../../../platform/process-wide.js'
import type { Gap } from './declared-fields.js'
import { isPlainObject } from './values.js'

const casesByHandler = processWide('dispatchCases', new WeakMap<object, readonly object[]>())

export function noteCases(handler: object, cases: readonly object[]): void {
  casesByHandler.set(handler, cases)
}

/** The source text of these hooks, with the cases of a `dispatch`. */
export function sourceOf(hooks: readonly unknown[]): string {
  const functions = hooks.filter((hook) => typeof hook === 'function')
  return functions.flatMap((hook) => casesByHandler.get(hook) ?? hook).join('\n')
}

/** True if `source` deletes the field, clears it, gives it a default, or assigns its object without it. */
export function isRemovedIn(source: string, { path, initial }: Gap, stored: unknown): boolean {
  const key = escaped(path.at(-1)!)
  const field = `(\\.${key}(?![\\w$])|\\[['"]${key}['"]\\])`
  const nothing = '(undefined|void 0)'
  const removal = `\\bdelete [\\w$.?[\\]'"]*${field}(?![.[?])|${field}\\s*(=\\s*${nothing}|\\?\\?=|\\|\\|=)|\\b${key}:\\s*${nothing}`
  if (new RegExp(removal).test(source)) return true
  // As in `delete stock[name]`. Any other bare name may be that of the state itself.
  const isHolder = (name: string, isBare: boolean) =>
    path.length > 1 ? name === path.at(-2) : isBare && isPlainObject(stored) && !Object.hasOwn(stored, name)
  for (const [, owners, name] of source.matchAll(/\bdelete ((?:[\w$]+\.)*)([\w$]+)\[(?!['"])/g))
    if (isHolder(name!, owners === '')) return true
  if (path.length === 1) return false
  const assignment = new RegExp(`\\.${escaped(path.at(-2)!)}\\s*=(?!=)\\s*(?:\\{([^{}]*)\\})?`, 'g')
  // Safety: any other object than a literal counts only for a placeholder. A number could be a new limit.
  return [...source.matchAll(assignment)].some(([, fields]) =>
    fields === undefined
      ? initial === null || initial === ''
      : !fields.includes('...') && !fields.includes(path.at(-1)!),
  )
}

function escaped(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}
