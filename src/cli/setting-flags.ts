/** Turns the table of settings into flags. */
import { type Command, Option } from 'commander'
import { type Discovery, kubernetesDiscovery } from '../discovery/index.js'
import { parseDiscovery } from '../node/settings/discovery.js'
import { flagOf, type SettingTable, variableOf } from '../node/settings/kinds.js'
import { TLS_SETTINGS } from '../node/settings/table.js'
import { flagParser } from './flag-parser.js'

export function addSettingFlags(command: Command, settings: SettingTable): Command {
  for (const [name, setting] of Object.entries(settings)) {
    const { argument = '', help, choices, parseFlag } = setting
    const option = new Option(`${flagOf(name, setting)} ${argument}`.trim(), help)
    if (choices !== undefined) option.choices(choices)
    if (parseFlag !== undefined) option.argParser(flagParser(parseFlag))
    // These variables apply even without `--from-env`.
    if (name in TLS_SETTINGS) option.env(variableOf(name))
    FLAG_RULES[name]?.(option)
    command.addOption(option)
  }
  return command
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
