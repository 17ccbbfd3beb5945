/**
 * Marks a store that has had saved changes. The marker is a folder that is named like a log, so every listing of
 * a store must skip it. LevelDB ignores it, because its number exceeds 64 bits.
 */
import { join } from 'node:path'
import { CHANGES_MARKER_NOTE } from '../../wire/previous-release.js'
import { makeFolder, syncFolder, writeDurably } from './durable-file.js'

export const CHANGES_MARKER = `${'9'.repeat(24)}.log`

export async function writeChangesMarker(store: string): Promise<void> {
  const path = join(store, CHANGES_MARKER)
  await makeFolder(path)
  // Some backup tools skip an empty folder.
  await writeDurably(join(path, 'README'), [Buffer.from(CHANGES_MARKER_NOTE)])
  await syncFolder(store)
}
