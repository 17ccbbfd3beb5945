/**
 * TLS on uWebSockets.js, which reads certificates only from files and only when an app is created. Rotation
 * therefore starts a new app on the same port, while the old one serves its existing connections.
 */
import { createPrivateKey, randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Address } from '../../../base/address.js'
import type { TlsOptions } from '../../../transport/transport.js'
import type { ManagementLimits } from '../limits.js'
import type { RequestRouter } from '../router.js'
import type { Host } from './host.js'
import { UwsHost } from './uws.js'
import type { Uws, UwsApp } from './uws-api.js'

/** Writes the key to a temporary file, encrypted with an in-memory passphrase. Throws if the write fails. */
export function secureApp(uws: Uws, { cert, key }: TlsOptions): UwsApp {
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

export class SecureUwsHost implements Host {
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
