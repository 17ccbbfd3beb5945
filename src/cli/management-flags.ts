/** The agent's flags for the management server and for bootstrap through discovery. */
import { type Command, Option } from 'commander'
import { type Discovery, kubernetesDiscovery } from '../discovery/index.js'
import { DISCOVERY_SYNTAX, parseDiscovery } from '../node/settings/discovery.js'
import { flagParser } from './flag-parser.js'
import { secretsIn } from './secret-file.js'
import { whole } from './whole.js'

export function addManagementFlags(command: Command): Command {
  return command
    .option(
      '--management <host:port>',
      'serve metrics, health checks and the dashboard, for example on 127.0.0.1:7626',
    )
    .option(
      '--management-token-file <path>',
      'file with the token that authorizes changes (default: the server is read-only)',
      secretsIn,
    )
    .option(
      '--management-read-token-file <path>',
      'file with the token required to read anything except health checks (default: no token needed)',
      secretsIn,
    )
    .option(
      '--management-tls [path]',
      'serve HTTPS with the node certificate, or with tls.crt and tls.key from this directory',
    )
    .option(
      '--management-allowed-hosts <name,...>',
      'accepted Host names besides IP addresses and localhost (default: none on loopback, otherwise any)',
      names,
    )
    .addOption(
      new Option(
        '--discovery <kind:value>',
        `find the management servers of other nodes, instead of --seeds: ${DISCOVERY_SYNTAX}; repeatable`,
      )
        .argParser(discovery)
        .conflicts('seeds'),
    )
    .option(
      '--required-contact-points <n>',
      'with --discovery: nodes required to form a new cluster; use a majority of the deployment',
      whole,
    )
    .option(
      '--probe-interval-ms <ms>',
      'with --discovery: interval between probes of each contact point',
      whole,
    )
    .option(
      '--stable-margin-ms <ms>',
      'with --discovery: how long its results must be unchanged before a cluster forms',
      whole,
    )
    .option('--no-new-cluster', 'with --discovery: only join an existing cluster')
    .option(
      '--allow-plain-contact-points',
      'with --discovery and --management-tls: also probe nodes that do not use TLS yet',
    )
}

function names(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, ...text.split(',').map((name) => name.trim())]
}

const oneDiscovery = flagParser((text) => parseDiscovery(text, (service) => kubernetesDiscovery({ service })))

function discovery(text: string, before: readonly Discovery[] = []): readonly Discovery[] {
  return [...before, oneDiscovery(text)]
}
