/** `skein watch`: follows a cluster live. */
import type { Command } from 'commander'
import { logLine } from '../agent-lines.js'
import type { Print } from '../line-printer.js'
import { connectAgent, disconnectedError } from '../operate/connect.js'
import { type EventJson, follow, GAP_TEXT } from '../operate/follow.js'
import { type OperatorFlags, operatorCommand } from '../operate/operator-command.js'
import { isLive } from '../style.js'
import { receivedText } from './event-lines.js'
import { watchLive } from './live.js'

export function watchCommand(): Command {
  return operatorCommand(
    'watch',
    'follow the cluster live: full screen on a terminal, otherwise one line per event',
    watch,
  )
}

async function watch(_: string | undefined, flags: OperatorFlags, print: Print): Promise<void> {
  const client = await connectAgent(flags)
  if (!flags.json && isLive(process.stdout)) return watchLive(client, print)
  const line = (event: EventJson) =>
    flags.json ? JSON.stringify(event) : logLine(event.at, receivedText(event))
  for await (const { events, hasGap, closed } of follow(client)) {
    if (hasGap) process.stderr.write(`${GAP_TEXT}\n`)
    for (const event of events) print(line(event))
    if (closed !== undefined) return
  }
  throw disconnectedError(client)
}
