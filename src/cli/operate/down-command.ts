/** `skein down`: ends a membership, for good. */
import type { Command } from 'commander'
import { nodeText } from '../../cluster/text/events.js'
import type { Member } from '../../core/model/model.js'
import { canAsk, confirm } from './confirm.js'
import { openDoor } from './door.js'
import { namedMember } from './named-member.js'
import { type OperatorFlags, operatorCommand } from './operator-command.js'

interface DownFlags extends OperatorFlags {
  readonly yes?: boolean
}

export function downCommand(): Command {
  return operatorCommand<DownFlags>('down', 'declare a member down, for ever for its incarnation', down)
    .argument('<node>', 'its nodeId, address or uid')
    .option('--yes', 'do not ask')
}

async function down(
  name: string | undefined,
  flags: DownFlags,
  print: (line: string) => void,
): Promise<void> {
  const door = await openDoor(flags)
  const { state } = await door.ask({ cmd: 'state' })
  const member = namedMember(state!.members, name!)
  if (flags.yes !== true && canAsk()) {
    await confirm(
      `${nodeText(member)} is ${member.status} and ${member.reachability}. ${consequence(member)} Down it?`,
    )
  }
  // By uid: a restarted node is another one, and was not meant.
  await door.ask({ cmd: 'down', node: member.uid })
  if (flags.json) print(JSON.stringify({ downed: [member] }))
  else print(`${nodeText(member)} is down. ${consequence(member)}`)
}

function consequence({ uid }: Member): string {
  return `Its incarnation ${uid} is removed for ever and cannot take part again; its node comes back only as a new one.`
}
