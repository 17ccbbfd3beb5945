/** `skein units`: lists the owners of units and locks, and what is waiting. */
import type { Command } from 'commander'
import type { Ownership } from '../../cluster/diagnostics/ownership.js'
import { ownershipNotes, shardRanges, waitersText } from '../../cluster/text/ownership.js'
import type { Print } from '../line-printer.js'
import { tableLines } from '../table.js'
import { wrapText } from '../wrap-text.js'
import { connectAgent } from './connect.js'
import { type OperatorFlags, operatorCommand } from './operator-command.js'

export function unitsCommand(): Command {
  return operatorCommand(
    'units',
    'show which node runs each singleton and shard and holds each lock, and what is waiting',
    units,
  ).argument('[prefix]', 'list only names that start with this')
}

async function units(prefix: string | undefined, flags: OperatorFlags, print: Print): Promise<void> {
  const client = await connectAgent(flags)
  const ownership = await client.units(prefix)
  print(flags.json ? JSON.stringify(ownership) : ownershipText(ownership))
}

function ownershipText(ownership: Ownership): string {
  const { units, locks } = ownership
  const sections = [
    table(
      ['unit', 'kind', 'state', 'node', 'shard ids'],
      units,
      ({ name, kind, state, owner = '-', shards }) => [name, kind, state, owner, shardRanges(shards)],
    ),
    table(['lock', 'holder', 'fencing token', 'waiting'], locks, (lock) => [
      lock.name,
      lock.holder ?? '-',
      String(lock.fence ?? '-'),
      waitersText(lock),
    ]),
    ownershipNotes(ownership).flatMap((note) => wrapText(note)),
  ]
  return sections.flatMap((lines) => (lines.length === 0 ? [] : lines.join('\n'))).join('\n\n')
}

/** Formats a table with each row's reason below the row. */
function table<T extends { readonly why?: string | undefined }>(
  headings: readonly string[],
  rows: readonly T[],
  cells: (row: T) => string[],
): string[] {
  if (rows.length === 0) return []
  return tableLines(headings, rows.map(cells)).flatMap((line, i) => {
    const why = rows[i - 1]?.why
    return why === undefined ? line : [line, ...wrapText(`  ${why}`, '  ')]
  })
}
