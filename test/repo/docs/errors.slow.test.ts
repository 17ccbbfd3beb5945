/** Checks the error reference against the public type of error codes. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type ts from 'typescript'
import { expect, it } from 'vitest'
import { ROOT } from '../source/tree.js'
import { publicTypes } from './public-types.js'

const ROW = /^\| `(ERR_SKEIN_\w+)` \| [^|\n]{10,} \| [^|\n]{10,} \|$/gm

it('gives a cause and a remedy for every error code, once', () => {
  const page = readFileSync(join(ROOT, 'docs/reference/errors.md'), 'utf8')
  const documented = [...page.matchAll(ROW)].map(([, code]) => code)
  const { types } = publicTypes().get('SkeinErrorCode') as ts.UnionType
  expect(documented.sort()).toEqual(types.map((type) => (type as ts.StringLiteralType).value).sort())
})
