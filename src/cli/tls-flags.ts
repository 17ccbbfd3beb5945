/** The agent's TLS flags. */
import { type Command, Option } from 'commander'
import { TLS_FILES, TLS_VARIABLES } from '../node/settings/tls.js'

export function addTlsFlags(command: Command): Command {
  const folder =
    'enable TLS with tls.crt, tls.key and ca.crt from this directory; TLS files are reloaded on change and on SIGHUP'
  command.addOption(new Option('--tls-dir <path>', folder).env(`${TLS_VARIABLES}DIR`))
  for (const [field, , meaning] of TLS_FILES) {
    const option = new Option(`--tls-${field}-file <path>`, `a file with ${meaning}`)
    command.addOption(option.env(`${TLS_VARIABLES}${field.toUpperCase()}_FILE`))
  }
  return command
}
