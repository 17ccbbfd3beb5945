/** The options of `joinCluster` as a table: those of the member, and of what stands around it. */
import { resolveBootstrapOptions } from '../bootstrap/options.js'
import { describeOptions as describeMember, type OptionDescription } from '../cluster/options/describe.js'
import { formatAddress } from '../core/model/address.js'
import { resolveManagementOptions } from '../operate/management/options.js'
import { checkAround, type JoinOptions } from './join-options.js'

/**
 * Every option by its dotted path (`heartbeat.intervalMs`), with its value and origin; of `management`, `bootstrap`, `dataDir`, `snapshots` and `setup` only
 * where they are given. Addresses are texts, the downing strategy is its name, its settings and its times; secrets are not shown. Nothing is started.
 *
 * Throws `ERR_SKEIN_INVALID_OPTION` for what `joinCluster` would reject.
 */
export function describeOptions(options: JoinOptions): Readonly<Record<string, OptionDescription>> {
  const described = { ...describeMember(options) }
  checkAround(options)
  const { management, bootstrap, dataDir, snapshots, acceptOlderSnapshots, setup } = options
  const add = (prefix: string, given: object, values: object): void => {
    for (const [key, value] of Object.entries(values))
      described[prefix + key] = { value, origin: Reflect.get(given, key) === undefined ? 'default' : 'given' }
  }
  const own = { dataDir, snapshots: snapshots && true, acceptOlderSnapshots, setup: setup && true }
  add('', options, Object.fromEntries(Object.entries(own).filter(([, value]) => value !== undefined)))
  if (management !== undefined) {
    const { listen, tokens, readTokens, tls, host, dashboard } = resolveManagementOptions(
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
      host,
      dashboard,
    })
  }
  if (bootstrap !== undefined)
    add('bootstrap.', bootstrap, { ...resolveBootstrapOptions(bootstrap), discovery: true })
  return described
}
