/** `skein completion <shell>`: completes commands, flags, and the names of members and agents. */
import tab from '@bomb.sh/tab/commander'
import type { Command } from 'commander'
import { agentsHere, findAgent } from './operate/find-agent.js'

/** Keeps the shell responsive if the agent is busy. */
const NAMES_WITHIN_MS = 700
const NAMES_MAX = 200

/** `words` is the command line being completed. Names are fetched first, because handlers are synchronous. */
export async function addCompletion(program: Command, words: readonly string[]): Promise<void> {
  const completions = tab(program, { completionCommandName: 'completion' })
  program.commands
    .find((command) => command.name() === 'completion')!
    .description('print a shell completion script')
  if (words.length === 0) return
  const agentOption = completions.commands.get(words[0]!)?.options.get('agent')
  const nodeArgument = completions.commands.get(words[0]!)?.arguments.get('node')
  const isAfterAgent = words.at(-2) === '--agent'
  const wanted = isAfterAgent ? agentOption : nodeArgument
  if (wanted === undefined) return
  const names = await namesOrNone(isAfterAgent ? agentNames() : memberNames(words))
  wanted.handler = (complete: (value: string, description: string) => void) => {
    for (const name of names.slice(0, NAMES_MAX)) complete(name, '')
  }
}

async function agentNames(): Promise<string[]> {
  return (await agentsHere()).flatMap(({ client: { who } }) => (who === undefined ? [] : [who.nodeId]))
}

async function memberNames(words: readonly string[]): Promise<string[]> {
  const at = words.indexOf('--agent')
  const agent = await findAgent(at === -1 ? undefined : words[at + 1])
  return (await agent.state()).members.map((m) => m.nodeId)
}

/** Resolves with no names on an error or timeout, because completion must not print errors. */
async function namesOrNone(names: Promise<string[]>): Promise<string[]> {
  const timeout = new Promise<string[]>((resolve) => setTimeout(resolve, NAMES_WITHIN_MS, []).unref())
  return Promise.race([names.catch(() => []), timeout])
}
