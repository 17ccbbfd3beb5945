/** `skein found`: forces a waiting node to form a cluster, or a member to continue without its quorum. */

import type { Command } from 'commander'
import { overrideObstacle } from '../../operate/control-socket/override.js'
import type { Print } from '../line-printer.js'
import { wrapText } from '../wrap-text.js'
import type { AgentClient } from './agent-client.js'
import { canAsk, confirm } from './confirm.js'
import { connectAgent } from './connect.js'
import { type ConfirmFlags, operatorCommand } from './operator-command.js'
import { NOT_JOINED, OperatorError } from './operator-error.js'

export const OVERRIDE_RISK =
  'State that only the missing nodes have saved is lost. If they are still running, units and locks can have two owners.'

const FORM = {
  action: 'form a new cluster',
  risk: 'If the unreachable nodes still run a cluster, there will be two clusters until they reconnect.',
  result: 'The node is forming a new cluster. Other nodes join it when they can reach it.',
}

const OVERRIDE = {
  action: 'continue without the missing nodes',
  risk: OVERRIDE_RISK,
  result: 'Override accepted. Run "skein units" to check that units and locks resume.',
}

export function foundCommand(): Command {
  return operatorCommand<ConfirmFlags>(
    'found',
    'force a waiting node to form a cluster, or to run units and locks without a quorum (risks split brain and data loss)',
    found,
  ).option('--yes', 'skip the confirmation; required without a terminal')
}

async function found(_: string | undefined, flags: ConfirmFlags, print: Print): Promise<void> {
  const { result, overrides } = await endWait(await connectAgent(flags), flags)
  print(flags.json ? JSON.stringify({ founds: true, ...(overrides && { overrides }) }) : result)
}

/** Prints what the node waits for, asks for confirmation, and ends the wait. */
export async function endWait(
  client: AgentClient,
  { yes }: ConfirmFlags,
): Promise<{ result: string; overrides: boolean }> {
  const { why, remedy } = await waitOf(client)
  const width = process.stderr.columns || Number.POSITIVE_INFINITY
  for (const text of [why, `Warning: ${remedy.risk}`])
    process.stderr.write(`${wrapText(text, '', width).join('\n')}\n`)
  if (yes !== true) {
    if (!canAsk()) throw new OperatorError(`nothing changed: repeat it with --yes to ${remedy.action}`)
    await confirm(`Really ${remedy.action}?`)
    // Safety: consent to form a cluster is not consent to give up saved state.
    if ((await waitOf(client)).remedy !== remedy)
      throw new OperatorError('nothing changed: the node now waits for something else; run the command again')
  }
  await client.request('/cluster/found', {})
  return { result: remedy.result, overrides: remedy === OVERRIDE }
}

/** Throws if the node is not in a wait that this command can end. */
async function waitOf(client: AgentClient): Promise<{ why: string; remedy: typeof FORM }> {
  try {
    const { authority, members } = await client.explain()
    const obstacle = overrideObstacle(authority, members)
    if (obstacle !== undefined) throw new OperatorError(`${obstacle}; nothing changed`, 'ERR_NOT_WAITING')
    return { why: authority!.why, remedy: OVERRIDE }
  } catch (error) {
    if (error instanceof OperatorError && error.code === NOT_JOINED)
      return { why: error.message, remedy: FORM }
    throw error
  }
}
