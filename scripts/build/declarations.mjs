// Copies the declarations that the package's exports can reach into dist/types. No other declarations ship.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

const RELATIVE_IMPORT = /(?:from |import[ (])['"](\.[^'"]*)\.js['"]/g

/** `modules` are the exported modules, relative to dist and without an extension. */
export function buildDeclarations(dist, modules) {
  const types = join(dist, 'types')
  rmSync(types, { recursive: true, force: true })
  const reached = new Set(modules)
  for (const module of reached) {
    const text = readFileSync(join(dist, `${module}.d.ts`), 'utf8')
    mkdirSync(dirname(join(types, module)), { recursive: true })
    writeFileSync(join(types, `${module}.d.ts`), text)
    for (const [, path] of text.matchAll(RELATIVE_IMPORT)) {
      const imported = join(dirname(module), path)
      // An example in a comment may import a file that does not exist.
      if (existsSync(join(dist, `${imported}.d.ts`))) reached.add(imported)
    }
  }
  for (const module of modules) {
    // With `module: node16`, TypeScript reports this re-export of an ES module but still follows it.
    // `import type` is no alternative: TypeScript 7 re-exports no values through it.
    writeFileSync(join(types, `${module}.d.cts`), `// @ts-ignore\nexport * from './${basename(module)}.js'\n`)
  }
}
