/** Queries TypeScript's language service for what an editor shows in one file. */
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import ts from 'typescript'
import { ROOT } from './support.js'

export interface Editor extends Disposable {
  /** The hover text at the start of `words`. */
  hover(words: string): string
}

export function openEditor(path: string, text: string): Editor {
  writeFileSync(path, text)
  const service = ts.createLanguageService({
    ...ts.sys,
    useCaseSensitiveFileNames: () => true,
    getCurrentDirectory: () => dirname(path),
    getCompilationSettings: () => ({
      strict: true,
      module: ts.ModuleKind.NodeNext,
      types: ['node'],
      typeRoots: [join(ROOT, 'node_modules/@types')],
    }),
    getDefaultLibFileName: ts.getDefaultLibFilePath,
    getScriptFileNames: () => [path],
    getScriptVersion: () => '1',
    getScriptSnapshot: (name) => ts.ScriptSnapshot.fromString(ts.sys.readFile(name) ?? ''),
  })
  return {
    hover: (words) =>
      ts.displayPartsToString(service.getQuickInfoAtPosition(path, text.indexOf(words))?.displayParts),
    [Symbol.dispose]: () => service.dispose(),
  }
}
