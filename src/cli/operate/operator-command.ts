/** What the commands on a running cluster have in common: which agent, in which form, and how they end. */
import { Command, Option } from 'commander'
import { exitHelp } from '../exit.js'
import { linePrinter } from '../line-printer.js'
import { secretsIn } from '../secret-file.js'
import type { DoorFlags } from './door.js'
import { exitCodeOf } from './operator-error.js'

export interface OperatorFlags extends DoorFlags {
  readonly json: boolean
}

type Run<F> = (argument: string | undefined, flags: F, print: (line: string) => void) => Promise<void>

/** A command on an agent of this machine. `run` is given a printer of lines; what it throws becomes the exit code. */
export function localCommand<F extends OperatorFlags>(
  name: string,
  description: string,
  run: Run<F>,
): Command {
  return addAgentFlag(new Command(name).description(description))
    .option('--json', 'one JSON object a line', false)
    .addHelpText('after', exitHelp(OPERATE_MEANINGS))
    .action(async function (this: Command) {
      const [argument] = this.args
      process.exitCode = await exitCodeOf(() => run(argument, this.opts<F>(), linePrinter()))
    })
}

/** The same, on an agent anywhere. */
export function operatorCommand<F extends OperatorFlags>(
  name: string,
  description: string,
  run: Run<F>,
): Command {
  return addUrlFlags(localCommand(name, description, run))
}

export function addAgentFlag(command: Command): Command {
  return command.option('--agent <nodeId|path>', 'the agent to ask (default: the only one that runs here)')
}

export function addUrlFlags(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--url <address>',
        'an agent anywhere: its management server, as http://host:7626',
      ).conflicts('agent'),
    )
    .option(
      '--token-file <path>',
      'with --url: a file with the token of that server (default: $SKEIN_TOKEN)',
      secretsIn,
    )
    .option(
      '--ca-file <path>',
      'with --url https://…: a file with the authorities to trust (default: $SKEIN_CA_FILE, else those of Node.js)',
    )
}

export const OPERATE_MEANINGS = {
  done: 'done',
  failed: 'refused or failed',
  notBegun: 'wrong usage, no agent could be reached, or it is not clear which',
} as const
