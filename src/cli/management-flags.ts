/** The agent's flags for the management server and for bootstrap through discovery. */
import { type Command, Option } from 'commander'
import { type Discovery, kubernetesDiscovery } from '../discovery/index.js'
import { DISCOVERY_SYNTAX, parseDiscovery } from '../node/settings/discovery.js'
import { flagParser } from './flag-parser.js'
import { secretsIn } from './secret-file.js'
import { whole } from './whole.js'

export function addManagementFlags(command: Command): Command {
  return command
    .option('--management <host:port>', 'serve metrics, health and the dashboard there, as 127.0.0.1:7626')
    .option(
      '--management-token-file <path>',
      'a file with what others must send to change anything there (default: nothing can be changed)',
      secretsIn,
    )
    .option(
      '--management-read-token-file <path>',
      'a file with what others must send to read anything there but health (default: everybody may)',
      secretsIn,
    )
    .option(
      '--management-tls [path]',
      'speak HTTPS there: with the certificates of the node, or with tls.crt and tls.key of a folder',
    )
    .option(
      '--management-allowed-hosts <name,...>',
      'names by which it may be asked, beside addresses and localhost (default: none on loopback, else any)',
      names,
    )
    .addOption(
      new Option(
        '--discovery <kind:value>',
        `where other management servers may be, instead of --seeds: ${DISCOVERY_SYNTAX}; may be repeated`,
      )
        .argParser(discovery)
        .conflicts('seeds'),
    )
    .option(
      '--required-contact-points <n>',
      'with --discovery: nodes that must find each other before one founds a cluster; a majority of all',
      whole,
    )
    .option('--probe-interval-ms <ms>', 'with --discovery: how often each of them is asked', whole)
    .option(
      '--stable-margin-ms <ms>',
      'with --discovery: how long it must name the same ones before that',
      whole,
    )
    .option('--no-new-cluster', 'with --discovery: only join a cluster, never found one')
    .option(
      '--allow-plain-contact-points',
      'with --discovery and --management-tls: also ask those that speak no TLS yet',
    )
}

function names(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, ...text.split(',').map((name) => name.trim())]
}

const oneDiscovery = flagParser((text) => parseDiscovery(text, (service) => kubernetesDiscovery({ service })))

function discovery(text: string, before: readonly Discovery[] = []): readonly Discovery[] {
  return [...before, oneDiscovery(text)]
}
