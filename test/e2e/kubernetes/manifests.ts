/** The manifests for Kubernetes, as they are in the documentation. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { ROOT } from '../../repo/source/tree.js'

export const FOLDER = join(ROOT, 'docs/operating/kubernetes')

// biome-ignore lint/suspicious/noExplicitAny: manifests have the shape that Kubernetes gives them, and the test says which.
export type Manifest = any

export const documents = parseAllDocuments(readFileSync(join(FOLDER, 'cluster.yaml'), 'utf8'))

/** A copy, which may be changed. */
export function one(kind: string): Manifest {
  const found = documents.map((document) => document.toJS() as Manifest).filter((it) => it.kind === kind)
  expect(found, kind).toHaveLength(1)
  return found[0]
}
