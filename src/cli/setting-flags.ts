/** Turns the table of settings into flags, and warns of flags and variables that have no effect. */
import { type Command, Option } from 'commander'
import { warnOfSetting } from '../base/options/setting-warning.js'
import { type Discovery, kubernetesDiscovery } from '../discovery/index.js'
import { parseDiscovery } from '../node/settings/discovery.js'
import { BOOLEANS, flagOf, type SettingTable, variableOf } from '../node/settings/kinds.js'
import { SETTINGS, TLS_SETTINGS } from '../node/settings/table.js'
import { type Environment, warnOfUnknownVariables } from '../node/settings/variables.js'
import { flagParser } from './flag-parser.js'

/** The last argument of each flag that was given, by setting. */
const ARGUMENTS = new WeakMap<Command, Map<string, string | undefined>>()

export function addSettingFlags(command: Command, settings: SettingTable): Command {
  const given = ARGUMENTS.get(command) ?? new Map<string, string | undefined>()
  ARGUMENTS.set(command, given)
  for (const [name, setting] of Object.entries(settings)) {
    const { argument = '', help, choices, parseFlag } = setting
    const option = new Option(`${flagOf(name, setting)} ${argument}`.trim(), help)
    if (choices !== undefined) option.choices(choices)
    if (parseFlag !== undefined) option.argParser(flagParser(parseFlag))
    // These variables apply even without `--from-env`.
    if (name in TLS_SETTINGS) option.env(variableOf(name))
    FLAG_RULES[name]?.(option)
    command.addOption(option).on(`option:${option.name()}`, (text: string | undefined) => {
      if (text?.trim() === '' && !(name in TLS_SETTINGS))
        warnOfSetting(`${option.long} is empty. Give it a value or remove it`)
      if (given.has(name) && given.get(name) !== text && setting.isRepeatable !== true)
        warnOfSetting(`${option.long} is repeated, and only its last value applies. Give it once`)
      given.set(name, text)
    })
  }
  return command
}

/** Names each variable that the agent does not apply, unless a flag passes on its value. */
export function warnOfUnusedVariables(command: Command, env: Environment): void {
  warnOfUnknownVariables(env)
  const [flags, given] = [command.opts(), ARGUMENTS.get(command)]
  for (const [name, setting] of Object.entries(SETTINGS)) {
    const text = env[variableOf(name)]
    if (text === undefined) continue
    const ignored = (why: string) => warnOfSetting(`${variableOf(name)} is ignored, because ${why}`)
    if (given?.has(name)) {
      if (given.get(name) !== text && flags[name] !== BOOLEANS.get(text.toLowerCase()))
        ignored(`${flagOf(name, setting)} takes precedence. Remove one of the two`)
    } else if (flags['fromEnv'] !== true && !(name in TLS_SETTINGS))
      ignored('the agent reads it only with --from-env')
  }
}

/** Rules that apply only on the command line. */
const FLAG_RULES: Readonly<Record<string, (option: Option) => void>> = {
  cluster: (option) => option.makeOptionMandatory(),
  listen: (option) => option.makeOptionMandatory(),
  transport: (option) => option.default('auto'),
  discovery: (option) => option.argParser(flagParser(addDiscovery)).conflicts('seeds'),
}

/** Creates a Kubernetes client at once, so that an invalid service is a usage error. */
function addDiscovery(text: string, before: readonly Discovery[] = []): readonly Discovery[] {
  return [...before, parseDiscovery(text, (service) => kubernetesDiscovery({ service }))]
}
