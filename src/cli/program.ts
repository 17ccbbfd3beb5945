/** Assembles the `skein` program. Commands load lazily, so that each starts quickly. */
import { createRequire } from 'node:module'
import { Command } from 'commander'
import { exitTable } from './exit.js'
import { withUsageErrors } from './failure.js'

const { version } = createRequire(import.meta.url)('../../package.json') as { version: string }

/** By name, in the order of `skein --help`. */
export type Commands = Readonly<Record<string, () => Promise<Command>>>

const CLUSTER_COMMANDS: Commands = {
  agent: async () => (await import('./agent-command.js')).agentCommand(),
  call: async () => (await import('./call/call-command.js')).callCommand(),
  members: async () => (await import('./operate/members-command.js')).membersCommand(),
  watch: async () => (await import('./watch/watch-command.js')).watchCommand(),
  explain: async () => (await import('./operate/explain-command.js')).explainCommand(),
  units: async () => (await import('./operate/units-command.js')).unitsCommand(),
  entities: async () => (await import('./operate/entities-command.js')).entitiesCommand(),
  down: async () => (await import('./operate/down-command.js')).downCommand(),
  'down-unreachable': async () =>
    (await import('./operate/down-unreachable-command.js')).downUnreachableCommand(),
  found: async () => (await import('./operate/found-command.js')).foundCommand(),
  leave: async () => (await import('./operate/leave-command.js')).leaveCommand(),
  decide: async () => (await import('./decide/decide-command.js')).decideCommand(),
}

/** `words` are the arguments. Loads only the command that they name, or all commands if they name none. */
export async function programFor(words: readonly string[], labCommands: Commands): Promise<Command> {
  const commands = { ...CLUSTER_COMMANDS, ...labCommands }
  const program = new Command('skein')
    .description('Cluster membership and low-latency messaging for Node.js')
    .version(version)
    // Otherwise a command would consume the options of its subcommands.
    .enablePositionalOptions()
    .addHelpText('after', exitTable())
  // The shell's completion script runs `skein complete -- <command> ...`.
  const isCompleting = words[0] === 'complete'
  const name = words[isCompleting ? 2 : 0] ?? ''
  const wanted = Object.hasOwn(commands, name) ? [name] : Object.keys(commands)
  for (const command of await Promise.all(wanted.map((each) => commands[each]!())))
    program.addCommand(command)
  if (isCompleting || wanted.length > 1)
    await (await import('./completion.js')).addCompletion(program, isCompleting ? words.slice(2) : [])
  return withUsageErrors(program)
}
