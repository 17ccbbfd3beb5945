/** Selects the HTTP server implementation and starts it. */
import cluster from 'node:cluster'
import { formatAddress } from '../../../base/address.js'
import { SkeinError } from '../../../base/errors.js'
import type { TlsOptions } from '../../../transport/transport.js'
import type { ManagementLimits } from '../limits.js'
import type { ResolvedManagementOptions } from '../options.js'
import type { RequestRouter } from '../router.js'
import type { Host } from './host.js'
import { HttpHost } from './http.js'
import { UwsHost } from './uws.js'
import { loadUws, type Uws, type UwsApp } from './uws-api.js'
import { SecureUwsHost, secureApp } from './uws-tls.js'

const IN_A_WORKER =
  'each worker of node:cluster or pm2 is a separate node and needs its own address: add cluster.worker.id or NODE_APP_INSTANCE to the port, or give port 0'

/** Rejects with `ERR_SKEIN_MANAGEMENT`. */
export async function openHost(
  { host, listen, tls }: ResolvedManagementOptions & { readonly tls: TlsOptions | undefined },
  router: RequestRouter,
  limits: ManagementLimits,
): Promise<Host> {
  let made: { readonly uws: Uws; readonly app: UwsApp } | undefined
  try {
    const uws = host === 'uws' ? await loadUws() : undefined
    made = uws && { uws, app: tls === undefined ? uws.App() : secureApp(uws, tls) }
  } catch (error) {
    const remedy = "install it (see docs/operating/management.md), or choose host 'http'"
    throw failure(`uWebSockets.js cannot be used: ${(error as Error).message}`, remedy, error)
  }
  try {
    if (made === undefined) return await HttpHost.open(listen, router, limits, tls)
    return new (tls === undefined ? UwsHost : SecureUwsHost)(made.uws, listen, router, limits, made.app)
  } catch (error) {
    const why = `the management server cannot listen on ${formatAddress(listen)}: ${(error as Error).message}`
    throw failure(why, cluster.isWorker ? IN_A_WORKER : 'choose another address', error)
  }
}

/** Throws `ERR_SKEIN_MANAGEMENT`. */
export function renew(host: Host, tls: TlsOptions): void {
  try {
    host.setTls?.(tls)
  } catch (error) {
    const why = `the management server keeps its old certificates: ${(error as Error).message}`
    throw failure(why, 'fix the cause and call setTls again', error)
  }
}

function failure(what: string, remedy: string, cause: unknown): SkeinError {
  return new SkeinError('ERR_SKEIN_MANAGEMENT', `${what}; ${remedy}`, { cause })
}
