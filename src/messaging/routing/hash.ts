/**
 * Non-cryptographic hashes for rendezvous routing. They must be identical on every node, platform and
 * release.
 */
import { mix } from '../../base/hash.js'

const STEP = 0x9e3779b1

/** Hashes a string to 32 bits. Different seeds give independent hashes. */
export function hashText(text: string, seed: number): number {
  let hash = mix(seed + text.length)
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), STEP)
    hash ^= hash >>> 15
  }
  return mix(hash)
}

/**
 * Returns a member's 32-bit weight for a key. Member hashes have 64 bits, because a collision would starve
 * one member.
 */
export function weightOf(key: number, hashHigh: number, hashLow: number): number {
  return mix(mix(key ^ hashLow) ^ hashHigh)
}
