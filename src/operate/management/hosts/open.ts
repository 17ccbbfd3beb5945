/** Selects the HTTP server implementation and starts it. */
import cluster from 'node:cluster'
import { createPrivateKey, randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Address, formatAddress } from '../../../base/address.js'
import { SkeinError } from '../../../base/errors.js'
import type { TlsOptions } from '../../../transport/transport.js'
import type { ManagementLimits } from '../limits.js'
import type { ResolvedManagementOptions } from '../options.js'
import type { RequestRouter } from '../router.js'
import type { Host } from './host.js'
import { HttpHost } from './http.js'
import { UwsHost } from './uws.js'
import { loadUws, type Uws, type UwsApp } from './uws-api.js'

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

/** Writes the key to a temporary file, encrypted with an in-memory passphrase. Throws if the write fails. */
function secureApp(uws: Uws, { cert, key }: TlsOptions): UwsApp {
  const passphrase = randomBytes(32).toString('hex')
  const encryptedKey = createPrivateKey(key).export({
    type: 'pkcs8',
    format: 'pem',
    cipher: 'aes-256-cbc',
    passphrase,
  })
  const folder = mkdtempSync(join(tmpdir(), 'skein-tls-'))
  const [certPath, keyPath] = [join(folder, 'cert'), join(folder, 'key')]
  try {
    writeFileSync(certPath, cert)
    writeFileSync(keyPath, encryptedKey, { mode: 0o600 })
    return uws.SSLApp({ cert_file_name: certPath, key_file_name: keyPath, passphrase })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/**
 * TLS on uWebSockets.js, which reads certificates only from files and only when an app is created. Rotation
 * therefore starts a new app on the same port, while the old one serves its existing connections.
 */
class SecureUwsHost implements Host {
  readonly name = 'uws'
  readonly port: number
  readonly #uws: Uws
  readonly #hostOn: (app: UwsApp) => UwsHost
  #current: UwsHost
  /** Replaced hosts: the latest one, and older ones that still have subscribers. */
  readonly #former = new Set<UwsHost>()

  /** Throws when the address cannot be bound. */
  constructor(uws: Uws, listen: Address, router: RequestRouter, limits: ManagementLimits, app: UwsApp) {
    this.#uws = uws
    this.#current = new UwsHost(uws, listen, router, limits, app)
    const { port } = this.#current
    this.port = port
    this.#hostOn = (next) => new UwsHost(uws, { ...listen, port }, router, limits, next)
    if (listen.port !== 0) return
    // Rebind to the chosen port. uWebSockets.js sets SO_REUSEADDR only for an explicit port, and rotation
    // needs it.
    this.#current.stopListening()
    this.#current.listen()
  }

  setTls(tls: TlsOptions): void {
    const app = secureApp(this.#uws, tls)
    const before = this.#current
    before.stopListening()
    try {
      this.#current = this.#hostOn(app)
    } catch (error) {
      before.listen()
      throw error
    }
    for (const host of this.#former) {
      if (host.isFollowed) continue
      this.#former.delete(host)
      void host.close()
    }
    this.#former.add(before)
  }

  async close(): Promise<void> {
    await Promise.all([this.#current, ...this.#former].map((host) => host.close()))
  }
}
