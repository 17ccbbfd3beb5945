/**
 * TLS on uWebSockets.js, which reads certificates from files only, and only when an app is made. So new certificates are a new app on the same
 * port, and the old one serves those who are connected to it.
 */
import { createPrivateKey, randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Address } from '../../../core/model/address.js'
import type { TlsOptions } from '../../../transport/transport.js'
import type { ManagementLimits } from '../limits.js'
import type { RequestRouter } from '../reception.js'
import type { Host } from './host.js'
import { UwsHost } from './uws.js'
import type { Uws, UwsApp } from './uws-api.js'

/** The key lies on a disk for a moment, under a passphrase that never does. Throws where no temporary file can be written. */
export function secureApp(uws: Uws, { cert, key }: TlsOptions): UwsApp {
  const passphrase = randomBytes(32).toString('hex')
  const locked = createPrivateKey(key).export({
    type: 'pkcs8',
    format: 'pem',
    cipher: 'aes-256-cbc',
    passphrase,
  })
  const folder = mkdtempSync(join(tmpdir(), 'skein-tls-'))
  const [certPath, keyPath] = [join(folder, 'cert'), join(folder, 'key')]
  try {
    writeFileSync(certPath, cert)
    writeFileSync(keyPath, locked, { mode: 0o600 })
    return uws.SSLApp({ cert_file_name: certPath, key_file_name: keyPath, passphrase })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

export class SecureUwsHost implements Host {
  readonly name = 'uws'
  readonly port: number
  readonly #uws: Uws
  readonly #hostOn: (app: UwsApp) => UwsHost
  #current: UwsHost
  /** They listen no more. Beside the newest, only those stay through which somebody follows events. */
  readonly #former = new Set<UwsHost>()

  /** Throws when the address cannot be bound. */
  constructor(uws: Uws, listen: Address, reception: RequestRouter, limits: ManagementLimits, app: UwsApp) {
    this.#uws = uws
    this.#current = new UwsHost(uws, listen, reception, limits, app)
    const { port } = this.#current
    this.port = port
    this.#hostOn = (next) => new UwsHost(uws, { ...listen, port }, reception, limits, next)
    if (listen.port !== 0) return
    // uWebSockets.js sets SO_REUSEADDR only for a port that is named, and without it connections would keep the next app from listening.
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
