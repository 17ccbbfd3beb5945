/** Proves ownership of a nodeId. The Ed25519 key is derived from `nodeSecret`, so there is no key file. */
import { createPrivateKey, createPublicKey, hkdfSync, type KeyObject, sign, verify } from 'node:crypto'
import { formatAddress, type UniqueAddress } from '../../base/address.js'
import type { IdentityProof } from '../../membership/model/model.js'

/** The PKCS #8 prefix of a 32-byte Ed25519 key (RFC 8410). */
const PKCS8_HEAD = Buffer.from('302e020100300506032b657004220420', 'hex')

/** Signs the cluster name, nodeId, uid and address, so that no other incarnation can replay the proof. */
export function proofOf(secret: Uint8Array, cluster: string, self: UniqueAddress): IdentityProof {
  const seed = Buffer.from(hkdfSync('sha256', secret, '', `skein node key ${self.nodeId}`, 32))
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_HEAD, seed]), format: 'der', type: 'pkcs8' })
  return { publicKey: publicBytes(key), signature: sign(null, signedBytes(cluster, self), key) }
}

export function isProven(
  { publicKey, signature }: IdentityProof,
  cluster: string,
  peer: UniqueAddress,
): boolean {
  try {
    const x = Buffer.from(publicKey).toString('base64url')
    const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' })
    return verify(null, signedBytes(cluster, peer), key, signature)
  } catch {
    // The bytes are not a valid public key.
    return false
  }
}

function publicBytes(key: KeyObject): Uint8Array {
  return Buffer.from(createPublicKey(key).export({ format: 'jwk' }).x as string, 'base64url')
}

function signedBytes(cluster: string, { nodeId, uid, address }: UniqueAddress): Uint8Array {
  return Buffer.from(JSON.stringify(['skein join', cluster, nodeId, uid, formatAddress(address)]))
}
