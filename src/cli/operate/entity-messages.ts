/** `skein entities messages` and `delete-message`. */
import { once } from 'node:events'
import type { ListedMessage } from '../../cluster/entity-operator.js'
import { tableLines } from '../table.js'
import { printable } from './agent-client.js'
import { canAsk, confirm } from './confirm.js'
import type { Call } from './entities-command.js'
import { jsonText } from './entity-file.js'

const HEADINGS = ['MESSAGE', 'ENTITY', 'STATE', 'SINCE', 'TYPE', 'TO', 'ERROR']

export async function listMessages({ client, name, flags, print }: Call, id?: string): Promise<void> {
  let after: string | undefined
  do {
    const { messages = [], next } = await client.entities({ action: 'messages', name, id, after })
    const lines = flags.json
      ? messages.map((message) => jsonText(message))
      : tableLines(HEADINGS, messages.map(cellsOf)).slice(after === undefined ? 0 : 1)
    if (messages.length > 0) print(lines.join('\n'))
    else if (after === undefined && !flags.json) print('no pending or parked messages')
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain')
    after = next
  } while (after !== undefined)
}

function cellsOf({ id, entity, isParked, storedAtMs, type = '-', to, error = '' }: ListedMessage): string[] {
  const since = `${new Date(storedAtMs).toJSON().slice(0, 19)}Z`
  const recipient = to.id === undefined ? to.name : `${to.name}/${to.id}`
  const cells = [id, entity, isParked ? 'parked' : 'pending', since, type, recipient, error]
  return cells.map((cell) => `${printable('', cell)}`)
}

export async function deleteMessage({ client, name, flags, print }: Call, message: string): Promise<void> {
  const what = `message ${jsonText(message)} of ${jsonText(name)}`
  if (flags.yes !== true && canAsk())
    await confirm(`Permanently delete ${what}? The changes of its sender stay.`)
  const { count } = await client.entities({ action: 'deleteMessage', name, message })
  if (flags.json) print(JSON.stringify({ deleted: count }))
  else print(`${what} ${count === 0 ? 'is no longer stored' : 'is deleted'}`)
}
