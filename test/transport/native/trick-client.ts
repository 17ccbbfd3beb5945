/**
 * A TLS 1.3 client that writes its own records (RFC 8446, sections 5.2 and 7). `node:tls` does the handshake
 * and the reading, and exports the traffic secret.
 */
import { createCipheriv, createHmac } from 'node:crypto'
import { connect as connectPlain, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls'
import type { Address } from '../../../src/base/address.js'
import type { TlsOptions } from '../../../src/transport/transport.js'

export const Content = { changeCipherSpec: 20, alert: 21, handshake: 22, data: 23 } as const
export const CLOSE_NOTIFY = Uint8Array.of(1, 0)
const KEY_UPDATE = 24
const TAG_BYTES = 16

export function trickContext(tls: TlsOptions): SecureContext {
  return createSecureContext({ ...tls, ciphers: 'TLS_AES_128_GCM_SHA256', minVersion: 'TLSv1.3' })
}

export function recordHead(type: number, length: number): Buffer {
  return Buffer.from([type, 3, 3, length >> 8, length & 0xff])
}

/** HKDF-Expand-Label without a context, for no more than one block of SHA-256. */
function expand(secret: Buffer, label: string, length: number): Buffer {
  const name = Buffer.from(`tls13 ${label}`)
  const info = Buffer.from([0, length, name.length, ...name, 0, 1])
  return createHmac('sha256', secret).update(info).digest().subarray(0, length)
}

export class TrickClient {
  /** The received plaintext. */
  readonly received: Buffer[] = []
  /** The first record is sent, and the test writes all further ones. */
  isOpen = false
  /** The connection is closed. */
  isOver = false
  /** The alert that `node:tls` reported. */
  alert: string | undefined
  readonly socket: Socket
  private readonly secured: TLSSocket
  private secret: Buffer = Buffer.alloc(0)
  private key: Buffer = Buffer.alloc(0)
  private nonce: Buffer = Buffer.alloc(0)
  private sequence = 0

  /** `first` goes out as the first record. `tamper` is given each piece of the handshake on its way out. */
  constructor(
    address: Address,
    secureContext: SecureContext,
    first: Uint8Array,
    tamper: (bytes: Buffer) => Uint8Array = (bytes) => bytes,
  ) {
    const socket = connectPlain({ ...address, noDelay: true })
    this.socket = socket
    const between = new Duplex({
      read: () => {},
      write: (bytes: Buffer, _, done) => {
        if (!this.isOpen) socket.write(tamper(bytes))
        done()
      },
    })
    socket.on('data', (bytes) => between.push(bytes)).on('error', () => {})
    // Let the stream deliver its last data first.
    socket.on('close', () => setImmediate(() => this.destroy()))
    this.secured = connect({ socket: between, secureContext, host: address.host, servername: '' })
    this.secured.on('keylog', (line) => {
      const [label, , secret] = String(line).trim().split(' ')
      if (label === 'CLIENT_TRAFFIC_SECRET_0') this.useSecret(Buffer.from(secret!, 'hex'))
    })
    this.secured.on('data', (bytes: Buffer) => this.received.push(bytes))
    this.secured.on('error', (error: NodeJS.ErrnoException) => {
      this.alert ??= error.code
    })
    this.secured.write(first, (error) => {
      this.sequence = 1
      this.isOpen = error === undefined || error === null
    })
  }

  /** The next record. They must be written in the order in which they were sealed. */
  seal(content: Uint8Array, type: number = Content.data, paddingBytes = 0): Buffer {
    const inner = Buffer.concat([content, Uint8Array.of(type), Buffer.alloc(paddingBytes)])
    const head = recordHead(Content.data, inner.length + TAG_BYTES)
    const nonce = Buffer.from(this.nonce)
    nonce.writeInt32BE(nonce.readInt32BE(8) ^ this.sequence, 8)
    this.sequence += 1
    const cipher = createCipheriv('aes-128-gcm', this.key, nonce).setAAD(head)
    return Buffer.concat([head, cipher.update(inner), cipher.final(), cipher.getAuthTag()])
  }

  /** The record that announces the next key, which is used from here on. */
  keyUpdate(isRequested: boolean): Buffer {
    const record = this.seal(Uint8Array.of(KEY_UPDATE, 0, 0, 1, Number(isRequested)), Content.handshake)
    this.useSecret(expand(this.secret, 'traffic upd', 32))
    return record
  }

  /** Sends the records in one write. */
  write(...records: readonly Uint8Array[]): void {
    this.socket.write(Buffer.concat(records))
  }

  destroy(): void {
    this.isOver = true
    this.socket.destroy()
    this.secured.destroy()
  }

  private useSecret(secret: Buffer): void {
    this.secret = secret
    this.key = expand(secret, 'key', 16)
    this.nonce = expand(secret, 'iv', 12)
    this.sequence = 0
  }
}
