/** `skein agent`: defines the flags and converts them to the options of one node. */

import { Command, Option } from 'commander'
import { isSkeinError } from '../base/errors.js'
import { warnOfSetting } from '../base/options/setting-warning.js'
import { settingsFromEnv } from '../node/settings/from-env.js'
import { joinOptions, type NodeSettings, settingsFault } from '../node/settings/settings.js'
import {
  DOWNING_SETTINGS,
  JOIN_SETTINGS,
  MANAGEMENT_SETTINGS,
  MEMBER_SETTINGS,
  TLS_SETTINGS,
  TRANSPORT_SETTINGS,
} from '../node/settings/table.js'
import { sourcesOf, warnOfIgnoredTls } from '../node/settings/tls.js'
import type * as Agent from './agent.js'
import { exitHelp } from './exit.js'
import { addSettingFlags, warnOfUnusedVariables } from './setting-flags.js'

/** The parsed flags. `joinCluster` validates their values. */
export interface AgentFlags extends NodeSettings {
  readonly fromEnv?: boolean
  /** Commander's default is true. */
  readonly memory?: boolean
  readonly json: boolean
  readonly control?: string | false
}

export function agentCommand(): Command {
  const command = new Command('agent').description('run a standalone node until it is told to leave')
  addSettingFlags(command, MEMBER_SETTINGS)
  addEnvFlag(command)
  addSettingFlags(command, { ...TLS_SETTINGS, ...DOWNING_SETTINGS, ...MANAGEMENT_SETTINGS, ...JOIN_SETTINGS })
  command.addOption(
    new Option(
      '--no-memory',
      'do not persist the member list, which a restarted node uses to find its cluster',
    ).conflicts('dataDir'),
  )
  return addSettingFlags(command, TRANSPORT_SETTINGS)
    .option('--control <path>', "path of the control socket (default: where 'skein members' looks)")
    .option('--no-control', 'do not open a control socket')
    .option('--json', 'print one JSON object per line', false)
    .addHelpText(
      'after',
      `
SIGTERM or SIGINT leaves the cluster gracefully; a second one exits at once.${exitHelp({
        done: 'left',
        failed: 'could not start, join or leave',
        notBegun: 'usage error',
        removed: 'removed from the cluster with --no-rejoin (restart the agent to rejoin)',
      })}`,
    )
    .action(async () => {
      const flags = flagsOf(command)
      const fault = usageFault(flags)
      if (fault !== undefined) command.error(`error: ${fault}`)
      warnOfIgnoredTls(flags)
      warnOfConflicts(flags)
      const { runAgent } = await importAgent()
      process.exitCode = await runAgent(joinOptions(flags), { ...flags, certificates: sourcesOf(flags) })
    })
}

function usageFault(flags: AgentFlags): string | undefined {
  try {
    return settingsFault(flags, sourcesOf(flags))
  } catch (error) {
    if (isSkeinError(error)) return error.message
    throw error
  }
}

function warnOfConflicts(flags: AgentFlags): void {
  const hasToken = (flags.managementTokenFile ?? flags.managementReadTokenFile) !== undefined
  if (process.env['SKEIN_TOKEN'] !== undefined && flags.management !== undefined && !hasToken)
    warnOfSetting(
      'SKEIN_TOKEN is ignored, because only operator commands read it. Use --management-token-file',
    )
  if (flags.memory === false && flags.dataDir !== undefined)
    warnOfSetting('--no-memory is ignored, because SKEIN_DATA_DIR is set. Remove one of the two')
}

/** Opt-in, because existing deployments may already use names such as `SKEIN_HOST` for other purposes. */
function addEnvFlag(command: Command): Command {
  return command
    .option(
      '--from-env',
      'read omitted node options from environment variables: SKEIN_CLUSTER, SKEIN_NODE_ID and so on',
    )
    .on('option:from-env', () => {
      for (const option of command.options) option.makeOptionMandatory(false)
    })
}

/** Returns the parsed flags. With `--from-env`, variables override defaults but not explicit flags. */
export function flagsOf(command: Command, env = process.env): AgentFlags {
  const flags = command.opts<AgentFlags>()
  warnOfUnusedVariables(command, env)
  if (flags.fromEnv !== true) return flags
  const explicit = Object.entries(flags).filter(([name]) => command.getOptionValueSource(name) === 'cli')
  return { ...flags, ...settingsFromEnv(env, Object.fromEntries(explicit)) }
}

/** Imports the agent lazily from its bundle, which loads faster than the separate modules. */
function importAgent(): Promise<typeof Agent> {
  return import(new URL('../entries/agent.js', import.meta.url).href)
}
