/** Lists the effective options of `joinCluster`, including management, bootstrap and storage. */

import { formatAddress } from '../base/address.js'
import { describeOptions as describeMember, type OptionDescription } from '../cluster/options/describe.js'
import { resolveBootstrapOptions } from '../discovery/bootstrap/options.js'
import { resolveManagementOptions } from '../operate/management/options.js'
import { checkNodeOptions, type JoinOptions } from './join-options.js'

/**
 * Returns the value and origin of each option, by dotted path (`heartbeat.intervalMs`), without starting a
 * node. Addresses are strings, and secrets are hidden. `management`, `bootstrap`, `dataDir`, `snapshots` and
 * `setup` appear only if they are set.
 *
 * Throws `ERR_SKEIN_INVALID_OPTION` if `joinCluster` would reject the options.
 */
export function describeOptions(options: JoinOptions): Readonly<Record<string, OptionDescription>> {
  checkNodeOptions(options)
  const described = { ...describeMember(options) }
  const { management, bootstrap, dataDir, snapshots, acceptOlderSnapshots, setup } = options
  const add = (prefix: string, given: object, values: object): void => {
    for (const [key, value] of Object.entries(values))
      described[prefix + key] = { value, origin: Reflect.get(given, key) === undefined ? 'default' : 'given' }
  }
  const own = {
    dataDir,
    snapshots: snapshots && true,
    acceptOlderSnapshots,
    arbiter: options.arbiter?.description,
    failoverAfterMs: options.failoverAfterMs,
    setup: setup && true,
  }
  add('', options, Object.fromEntries(Object.entries(own).filter(([, value]) => value !== undefined)))
  if (management !== undefined) {
    const { listen, tokens, readTokens, tls, allowedHosts, host, dashboard } = resolveManagementOptions(
      management,
      'management.',
    )
    const [token, readToken] = [tokens, readTokens].map(({ length }) =>
      length === 0 ? undefined : `${length} (not shown)`,
    )
    add('management.', management, {
      listen: formatAddress(listen),
      token,
      readToken,
      tls: tls !== undefined,
      allowedHosts,
      host,
      dashboard,
    })
  }
  if (bootstrap !== undefined)
    add('bootstrap.', bootstrap, { ...resolveBootstrapOptions(bootstrap), discovery: true })
  return described
}
