/** The key that a nodeId is bound to: Ed25519, made from the node's secret, so that there is no file to lose. */
import { createPrivateKey, createPublicKey, hkdfSync, type KeyObject, sign, verify } from 'node:crypto'
import { formatAddress, type UniqueAddress } from '../../core/model/address.js'
import type { IdentityProof } from '../../core/model/model.js'

/** PKCS #8 of an Ed25519 key, up to its 32 bytes; RFC 8410. */
const PKCS8_HEAD = Buffer.from('302e020100300506032b657004220420', 'hex')

/** Shows that whoever knows `secret` is starting this incarnation, at this address: of no use to anybody who has overheard it. */
export function proofOf(secret: Uint8Array, cluster: string, self: UniqueAddress): IdentityProof {
  const seed = Buffer.from(hkdfSync('sha256', secret, '', `skein node key ${self.nodeId}`, 32))
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_HEAD, seed]), format: 'der', type: 'pkcs8' })
  return { publicKey: publicBytes(key), signature: sign(null, claimOf(cluster, self), key) }
}

export function isProven(
  { publicKey, signature }: IdentityProof,
  cluster: string,
  peer: UniqueAddress,
): boolean {
  try {
    const x = Buffer.from(publicKey).toString('base64url')
    const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' })
    return verify(null, claimOf(cluster, peer), key, signature)
  } catch {
    // Not every 32 bytes are a key.
    return false
  }
}

function publicBytes(key: KeyObject): Uint8Array {
  return Buffer.from(createPublicKey(key).export({ format: 'jwk' }).x as string, 'base64url')
}

function claimOf(cluster: string, { nodeId, uid, address }: UniqueAddress): Uint8Array {
  return Buffer.from(JSON.stringify(['skein join', cluster, nodeId, uid, formatAddress(address)]))
}
