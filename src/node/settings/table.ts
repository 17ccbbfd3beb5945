/**
 * The node settings that have both a flag and a variable, in the order of `skein agent --help`. A row gives
 * the flag, the variable and the type: `nodeId` is `--node-id` and `SKEIN_NODE_ID`.
 */

import { splitList } from '../../base/options/checks.js'
import type { Discovery } from '../../discovery/discovery.js'
import { DOWNING_NAMES } from '../../membership/downing/by-name.js'
import { DISCOVERY_SYNTAX, parseDiscovery } from './discovery.js'
import {
  BOOLEANS,
  choice,
  count,
  duration,
  items,
  list,
  nonEmptyItems,
  offByDefault,
  onByDefault,
  parsed,
  parsePair,
  text,
} from './kinds.js'
import { parseClusterSecrets, readClusterSecrets, readSecrets } from './secret-file.js'

type Pairs = Readonly<Record<string, string>>

export const MEMBER_SETTINGS = {
  cluster: text('<name>', 'name of the cluster'),
  listen: text('<host:port>', 'address to listen on'),
  advertise: text('<host:port>', 'address that other nodes connect to (default: --listen)'),
  seeds: list('addresses of nodes to join, comma-separated (default: form a new cluster)'),
  nodeId: text('<name>', 'durable name of this node (default: the advertised address)'),
  roles: list('roles, comma-separated', nonEmptyItems),
  zone: text('<name>', 'rack, room or availability zone of this node'),
  host: text('<name>', 'name of the machine, not an address (default: the advertised host)'),
  dataCenter: text('<name>', 'data centre of this node; seeds must be in the same one'),
  dataCenterContacts: list('addresses of nodes in other data centres, comma-separated'),
  metadata: {
    argument: '<key=value>',
    isRepeatable: true,
    help: 'metadata to publish to other members; repeatable',
    parseVariable: (value: string): Pairs => Object.assign({}, ...nonEmptyItems(value).map(parsePair)),
    parseFlag: (value: string, before?: Pairs) => ({ ...before, ...parsePair(value) }),
  },
  minMembers: count('wait for this many members before any of them becomes up'),
  secretFile: parsed(
    '<path>',
    'file with the shared cluster secret; beyond loopback, a node needs a secret or TLS',
    readClusterSecrets,
  ),
  secret: {
    help: 'trust the network: admit nodes without a secret, also beside --secret-file',
    isNegated: true,
    // The flag gives a boolean. Only the variable can hold secrets, because all users can see arguments.
    parseVariable: (value: string): boolean | readonly (string | false)[] => parseClusterSecrets(value),
  },
}

export const TLS_SETTINGS = {
  tlsDir: text(
    '<path>',
    'enable TLS with tls.crt, tls.key and ca.crt from this directory; TLS files are reloaded on change and on SIGHUP',
  ),
  tlsCertFile: text('<path>', 'a file with the certificate of this node, for the host that it advertises'),
  tlsKeyFile: text('<path>', 'a file with its private key'),
  tlsCaFile: text('<path>', 'a file with the authorities that sign the certificates of the nodes'),
  tlsCrlFile: text('<path>', 'a file with lists of revoked certificates'),
  tlsPfxFile: text('<path>', 'a file with certificate and key as PKCS #12'),
  tlsPassphraseFile: text('<path>', 'a file with the passphrase of the key or the pfx'),
}

export const DOWNING_SETTINGS = {
  downing: choice(
    '<strategy>',
    'strategy that removes unreachable members and resolves partitions (default: keepMajority)',
    DOWNING_NAMES,
  ),
  stableAfterMs: duration('how long reachability must be unchanged before the strategy decides'),
  downAllWhenUnstableMs: duration(
    'down all members if reachability keeps changing for this long beyond --stable-after-ms',
  ),
  downRemovalMarginMs: duration(
    'safety delay between removing a downed node and restarting its work elsewhere (default: --stable-after-ms, unless leases apply)',
  ),
  countRole: text('<role>', 'count only members with this role'),
  quorumSize: count('staticQuorum: members a side needs to survive'),
  referee: text('<host:port>', 'keepReferee: the node whose side survives'),
  downAllIfLessThan: count('keepReferee: down the surviving side too if it has fewer members'),
  downIfAlone: onByDefault('keepOldest: keep the oldest member even if it is isolated'),
  leaseFile: text('<path>', 'leaseMajority: lease file shared by the processes of this machine'),
  leaseTtlMs: duration('leaseMajority: time to live of the lease'),
}

export const MANAGEMENT_SETTINGS = {
  management: text(
    '<host:port>',
    'serve metrics, health checks and the dashboard, for example on 127.0.0.1:7626',
  ),
  managementTokenFile: parsed(
    '<path>',
    'file with the token that authorizes changes (default: the server is read-only)',
    readSecrets,
  ),
  managementReadTokenFile: parsed(
    '<path>',
    'file with the token required to read anything except health checks',
    readSecrets,
  ),
  managementTls: {
    argument: '[path]',
    help: 'serve HTTPS with the node certificate, or with tls.crt and tls.key from this directory',
    parseVariable: (value: string) => (BOOLEANS.get(value.toLowerCase()) ?? value) || undefined,
  },
  managementAllowedHosts: {
    argument: '<name,...>',
    isRepeatable: true,
    help: 'accepted Host names besides IP addresses and localhost (default: none on loopback, otherwise any)',
    parseVariable: (value: string): readonly string[] => splitList(value),
    parseFlag: (value: string, before: readonly string[] = []) => [...before, ...items(value)],
  },
  discovery: {
    argument: '<kind:value>',
    isRepeatable: true,
    help: `find the management servers of other nodes, instead of --seeds: ${DISCOVERY_SYNTAX}; repeatable`,
    parseVariable: (value: string): readonly Discovery[] =>
      value.split(';').map((part) => parseDiscovery(part.trim())),
  },
  requiredContactPoints: count(
    'with --discovery: nodes required to form a new cluster; use a majority of the deployment',
  ),
  probeIntervalMs: duration('with --discovery: interval between probes of each contact point'),
  stableMarginMs: duration('with --discovery: how long its results must be unchanged before a cluster forms'),
  newCluster: onByDefault('with --discovery: only join an existing cluster'),
  allowPlainContactPoints: offByDefault(
    'with --discovery and --management-tls: also probe nodes that do not use TLS yet',
  ),
}

export const JOIN_SETTINGS = {
  joinTimeoutMs: duration('timeout for joining the cluster'),
  foundAloneAfterMs: duration(
    'how long to wait for unresponsive nodes before forming a cluster without them; 0 waits forever. Setting a time also lets units and locks resume without a quorum, which can lose saved state',
  ),
  failoverAfterMs: duration(
    'move the units and locks of an unreachable member after a lease of this length, without downing it',
  ),
  onOtherCluster: choice(
    '<what>',
    'what to do on meeting a higher-ranked cluster of the same name: join it, or only report it (tell)',
    ['join', 'tell'],
  ),
  rejoin: onByDefault('exit after removal from the cluster instead of rejoining'),
  dataDir: text('<path>', 'directory for state that must survive a restart'),
}

export const TRANSPORT_SETTINGS = {
  transport: choice('<kind>', 'transport implementation', ['auto', 'native', 'net']),
  unixSockets: onByDefault('use TCP even between nodes on the same host'),
}

export const SETTINGS = {
  ...MEMBER_SETTINGS,
  ...TLS_SETTINGS,
  ...DOWNING_SETTINGS,
  ...MANAGEMENT_SETTINGS,
  ...JOIN_SETTINGS,
  ...TRANSPORT_SETTINGS,
}
