/** Checks the event reference against the public types. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ROOT } from '../source/tree.js'
import { fieldsByTag, publicTypes } from './public-types.js'

const PAGE = readFileSync(join(ROOT, 'docs/reference/events.md'), 'utf8')

/** `| event | fields | when |`, in the order of the page. */
const rows = [...PAGE.matchAll(/^\| `(\w+)` \| (.*?) ?\| (.+) \|$/gm)].map(([, type, fields, when]) => ({
  type: type!,
  fields: fields === '' ? [] : fields!.replaceAll('`', '').split(' '),
  when: when!,
}))

it('has one row for each event, with its fields', () => {
  const documented = rows.map(({ type, fields }) => [type, [...fields].sort()])
  const declared = [...fieldsByTag(publicTypes().get('ShellEvent')!)].map(([type, fields]) => [
    type,
    fields.map(({ name, isOptional }) => (isOptional ? `(${name})` : name)).sort(),
  ])
  expect(documented.sort()).toEqual(declared.sort())
})

it('describes each event', () => {
  expect(rows.filter(({ when }) => when.trim().length < 10)).toEqual([])
})
