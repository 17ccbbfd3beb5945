/** Loads the runnable snippets of earlier releases. They are copies, because a clone may lack the history. */
import { readFileSync } from 'node:fs'
import { type Snippet, snippetsOf } from '../../repo/docs/snippets.js'

/** Grouped by page: a file name is unique only within its page. */
export function releasedSnippets(version: string): Snippet[][] {
  return readFileSync(new URL(`snippets-${version}.md`, import.meta.url), 'utf8')
    .split(/^## \S+\.md$/m)
    .map(snippetsOf)
}
