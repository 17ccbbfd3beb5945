/** Queries TypeScript's language service for what an editor shows in one file. */
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import ts from 'typescript'
import { ROOT } from './support.js'

export interface Editor extends Disposable {
  /** Each deprecated name, with the text of its tag. */
  deprecations(): string[]
  /** The hover text at the start of `words`. */
  hover(words: string): string
  /** The completions at the end of `words`, in display order. */
  completions(words: string): string[]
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
  const tagAt = (position: number) =>
    service.getQuickInfoAtPosition(path, position)?.tags?.find(({ name }) => name === 'deprecated')?.text
  return {
    deprecations: () =>
      service
        .getSuggestionDiagnostics(path)
        .filter(({ reportsDeprecated }) => reportsDeprecated !== undefined)
        .map(
          ({ start, length }) =>
            `${text.slice(start, start + length)}: ${ts.displayPartsToString(tagAt(start))}`,
        ),
    hover: (words) =>
      ts.displayPartsToString(service.getQuickInfoAtPosition(path, text.indexOf(words))?.displayParts),
    completions: (words) =>
      (service.getCompletionsAtPosition(path, text.indexOf(words) + words.length, {})?.entries ?? [])
        .toSorted((a, b) => Number(a.sortText > b.sortText) - Number(a.sortText < b.sortText))
        .map(({ name }) => name),
    [Symbol.dispose]: () => service.dispose(),
  }
}
