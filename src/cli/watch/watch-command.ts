/** `skein watch`: follows a cluster live. */
import type { Command } from 'commander'
import type { ToldEvent } from '../../operate/control-socket/protocol.js'
import { logLine } from '../agent-lines.js'
import { endedSilently, openDoor } from '../operate/connect.js'
import { type OperatorFlags, operatorCommand } from '../operate/operator-command.js'
import { isLive } from '../style.js'
import { toldText } from './event-lines.js'
import { watchLive } from './live.js'

export function watchCommand(): Command {
  return operatorCommand(
    'watch',
    'follow the cluster live: full screen on a terminal, otherwise one line per event',
    watch,
  )
}

async function watch(
  _: string | undefined,
  flags: OperatorFlags,
  print: (line: string) => void,
): Promise<void> {
  const door = await openDoor(flags)
  if (!flags.json && isLive(process.stdout)) return watchLive(door, print)
  const line = (event: ToldEvent) => (flags.json ? JSON.stringify(event) : logLine(event.at, toldText(event)))
  for await (const { happened, closed } of door.follow()) {
    if (happened !== undefined && happened.missed > 0)
      process.stderr.write(`${happened.missed} earlier event(s) were missed\n`)
    for (const event of happened?.events ?? []) print(line(event))
    if (closed !== undefined) return
  }
  throw endedSilently(door)
}
