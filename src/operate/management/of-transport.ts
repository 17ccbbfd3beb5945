/** The `management` option of `createTransport`. */

import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { Logger } from '../../base/options/types.js'
import type { ObservedTransport } from '../../messaging/observed/observed-transport.js'
import { type ManagementOptions, resolveManagementOptions } from './options.js'
import { serveTransport } from './server.js'

/** Returns the function that opens the server. Throws `ERR_SKEIN_INVALID_OPTION` before anything is started. */
export function prepareManagement(
  management: ManagementOptions,
  { tls, logger }: { readonly tls?: unknown; readonly logger?: Logger | undefined },
): (transport: ObservedTransport) => Promise<void> {
  const sharesTls = resolveManagementOptions(management, 'management.').tls === true
  if (sharesTls && tls === undefined)
    throw new InvalidOptionError(
      'management.tls',
      true,
      'certificates, because the transport has no `tls` to share',
    )
  return async (transport) => {
    const server = await serveTransport(transport, {
      logger,
      ...management,
      ...(sharesTls && { tls: transport.tls }),
    })
    if (sharesTls) transport.onTls = (next) => server.setTls(next)
    const { url, host } = server
    const event = { type: 'managementListening', url, host }
    transport.log({ level: 'info', text: `the management server is listening at ${url}` }, { event })
  }
}
