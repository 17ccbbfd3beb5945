/** Loads the runnable snippets of the previous release. They are copies, because a clone may lack the history. */
import { readFileSync } from 'node:fs'
import { type Snippet, snippetsOf } from '../../repo/docs/snippets.js'
import { PREVIOUS_RELEASE } from './previous.js'

/** The file names of the snippets that this release breaks on purpose. Each has an upgrade step in CHANGELOG.md. */
export const BROKEN_SNIPPETS: readonly string[] = [
  // One entry per line.
]

/** Without the broken ones. Pages are parsed one by one, because a file name is unique only within its page. */
export function releasedSnippets(): Snippet[] {
  return readFileSync(new URL(`snippets-${PREVIOUS_RELEASE.version}.md`, import.meta.url), 'utf8')
    .split(/^## \S+\.md$/m)
    .flatMap(snippetsOf)
    .filter(({ file }) => !BROKEN_SNIPPETS.includes(file))
}
