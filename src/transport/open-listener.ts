/** Keeps a listener that admits anyone on loopback, unless the program states that its network is trusted. */
import { lookup } from 'node:dns/promises'
import { errorText } from '../base/errors.js'
import { isLoopback } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { warnOfSetting } from '../base/options/setting-warning.js'
import { isIP } from '../base/platform/ip.js'
import { cannotListen } from '../transport/cannot-listen.js'
import type { TransportOptions } from '../transport/transport.js'

type Listener = Pick<TransportOptions, 'listen' | 'dialsOnly' | 'secrets' | 'isNetworkTrusted' | 'tls'>

/** Whether a socket bound to `host` may be reached from another machine. Rejects if the name does not resolve. */
export async function isBeyondLoopback(host: string): Promise<boolean> {
  const addresses = isIP(host) === 0 ? await lookup(host, { all: true }) : [{ address: host }]
  return !addresses.every(({ address }) => isLoopback(address))
}

/** For the transports that bind a socket. Rejects with `ERR_SKEIN_INVALID_OPTION` or `ERR_SKEIN_BIND`. */
export async function refuseOpenListener(listener: Listener): Promise<void> {
  const { listen, dialsOnly, secrets, isNetworkTrusted, tls } = listener
  if (dialsOnly === true || tls !== undefined) return
  if (secrets !== undefined && isNetworkTrusted === true)
    warnOfSetting(
      'This node has a secret, but still admits peers without one. Once all nodes have the secret, remove false from the list (--no-secret, SKEIN_SECRET=false)',
    )
  if (secrets !== undefined || isNetworkTrusted === true) return
  const isOpen = await isBeyondLoopback(listen.host).catch((error: unknown) => {
    throw cannotListen(listen, errorText(error), error)
  })
  if (isOpen)
    throw new InvalidOptionError(
      'secret',
      undefined,
      `a secret, or tls, because anyone who reaches ${listen.host} could call this process. Make a secret with \`openssl rand -hex 32\`, and give it to all nodes (secret, SKEIN_SECRET or --secret-file). If the network is trusted, state that (secret: false, SKEIN_SECRET=false or --no-secret). To join running nodes that have no secret, give both: secret: [secret, false]`,
    )
}
