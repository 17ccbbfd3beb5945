/** The flags and error handling shared by commands that operate on a running cluster. */
import { Command, Option } from 'commander'
import { exitHelp } from '../exit.js'
import { secretsIn } from '../flag-parser.js'
import { linePrinter, type Print } from '../line-printer.js'
import type { ConnectFlags } from './connect.js'
import { exitCodeOf } from './operator-error.js'

export interface OperatorFlags extends ConnectFlags {
  readonly json: boolean
}

/** For a command that asks for confirmation. */
export interface ConfirmFlags extends OperatorFlags {
  readonly yes?: boolean
}

type Run<F> = (argument: string | undefined, flags: F, print: Print) => Promise<void>

/** Defines a command for a local node. An error from `run` sets the exit code. */
export function localCommand<F extends OperatorFlags>(
  name: string,
  description: string,
  run: Run<F>,
): Command {
  return addAgentFlag(new Command(name).description(description))
    .option('--json', 'print one JSON object per line', false)
    .addHelpText('after', exitHelp(OPERATE_MEANINGS))
    .action(async function (this: Command) {
      const [argument] = this.args
      process.exitCode = await exitCodeOf(() => run(argument, this.opts<F>(), linePrinter()))
    })
}

/** Defines a command that also accepts `--url`. */
export function operatorCommand<F extends OperatorFlags>(
  name: string,
  description: string,
  run: Run<F>,
): Command {
  return addUrlFlags(localCommand(name, description, run))
}

export function addAgentFlag(command: Command): Command {
  return command.option('--agent <nodeId|path>', 'local node to connect to (default: the only one running)')
}

export function addUrlFlags(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--url <address>',
        'management server of a local or remote node, such as http://host:7626',
      ).conflicts('agent'),
    )
    .option('--token-file <path>', 'with --url: file with the token (default: $SKEIN_TOKEN)', secretsIn)
    .option(
      '--ca-file <path>',
      'with an https --url: file with trusted CA certificates (default: $SKEIN_CA_FILE, then those of Node.js)',
    )
}

export const OPERATE_MEANINGS = {
  done: 'success',
  failed: 'refused or failed',
  notBegun: 'usage error, no node could be reached, or several nodes match',
} as const
