/** Edits of the source, and a source that has many of them, each behind a switch. */
import { readFileSync } from 'node:fs'
import ts from 'typescript'

/** One exact replacement in one file of `src`. */
export interface Edit {
  readonly file: string
  readonly find: string
  readonly replace: string
}

/** Edits that are made together. */
export type Mutant = readonly Edit[]

const sourceOf = (file: string): string =>
  readFileSync(new URL(`../../../src/${file}`, import.meta.url), 'utf8')

/** Throws where the source has moved on, and the edit has no place any more. */
export function sourceWith({ file, find, replace }: Edit, source = sourceOf(file)): string {
  const parts = source.split(find)
  if (parts.length !== 2)
    throw new Error(`src/${file} has this text ${parts.length - 1} times, not once: ${find}`)
  return parts.join(replace)
}

const bodiesByFile = new Map<string, readonly ts.Block[]>()

/** Of the outermost functions, in their order. Not of constructors, whose first statement may have to stay the first. */
function bodiesOf(file: string): readonly ts.Block[] {
  const known = bodiesByFile.get(file)
  if (known !== undefined) return known
  const bodies: ts.Block[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isBlock(node) && ts.isFunctionLike(node.parent) && !ts.isConstructorDeclaration(node.parent))
      bodies.push(node)
    else ts.forEachChild(node, visit)
  }
  visit(ts.createSourceFile(file, sourceOf(file), ts.ScriptTarget.Latest, true))
  bodiesByFile.set(file, bodies)
  return bodies
}

/** Each edit has its one place, inside a function: a constant is set before anything could be switched. */
export function isSwitchable(mutant: Mutant): boolean {
  return mutant.every(
    ({ file, find }) =>
      sourceOf(file).split(find).length === 2 && bodiesOf(file).some((body) => body.getText().includes(find)),
  )
}

/** Mutant schemata: a function begins with its edited copies, of which that one runs whose number is in `globalThis.mutant`. */
export function sourceWithSwitches(file: string, mutants: readonly Mutant[]): string {
  let source = sourceOf(file)
  for (const body of bodiesOf(file).toReversed()) {
    const text = body.getText()
    const copies = mutants.map((mutant, number) => {
      const edits = mutant.filter((edit) => edit.file === file && text.includes(edit.find))
      const edited = edits.reduce((before, edit) => sourceWith(edit, before), text)
      return edits.length === 0 ? '' : `if (globalThis.mutant === ${number}) { ${edited} return }`
    })
    const start = body.getStart() + 1
    source = source.slice(0, start) + copies.join('') + source.slice(start)
  }
  return source
}
