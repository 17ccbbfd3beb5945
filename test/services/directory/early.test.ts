/** Writes before the first sync. */
import { expect, it } from 'vitest'
import { entryOf, jsonOf } from '../../../src/services/directory/record.js'
import { Replica } from '../../../src/services/directory/replica.js'

const OTHER = '0000000000000002'

it.each([
  ['stands above what they have', undefined, 'mine'],
  ['gives way to a later owner, where owners are ranked', 100, 'theirs'],
])('%s', (_, rank, stands) => {
  const replica = new Replica({ self: '0000000000000001', author: 'n1', random: () => 0 })
  const write = { type: 'write', key: 'unit/x', value: 'mine', text: jsonOf('mine')!.text } as const
  const entry = entryOf(
    { key: 'unit/x', value: 'theirs', version: 200, author: 'n2' },
    jsonOf('theirs')!.text,
    undefined,
  )
  const records = [{ record: entry.record, text: entry.text, removedForMs: 0 }]
  replica.handle(
    [
      { type: 'members', others: [OTHER] },
      { type: 'joined', isAlone: true },
      rank === undefined ? write : { ...write, rank },
      {
        type: 'message',
        from: OTHER,
        message: { type: 'records', digest: 7n, records, part: 'news' },
      },
    ],
    0,
  )
  expect(replica.get('unit/x')?.value).toBe(stands)
})
