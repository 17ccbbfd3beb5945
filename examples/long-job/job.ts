/**
 * A deterministic job in independent parts. Each step builds on the previous one, so a skipped or repeated
 * step changes the result.
 */
import { createHash } from 'node:crypto'

/** The state of one part, as stored in a snapshot. */
export interface Part {
  readonly seed: number
  readonly part: number
  /** The number of completed steps. */
  readonly step: number
  /** The hexadecimal digest of those steps. */
  readonly digest: string
}

const CHUNK_WORDS = 1024
const ROUNDS = 20

export function create(seed: number, part: number): Part {
  return { seed, part, step: 0, digest: sha256(`${seed} ${part}`) }
}

export function step({ seed, part, step, digest }: Part): Part {
  const chunk = chunkOf(seed, part, step)
  let next = digest
  for (let round = 0; round < ROUNDS; round++) next = sha256(next, chunk)
  return { seed, part, step: step + 1, digest: next }
}

export function snapshot(part: Part): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(part))
}

export function restore(bytes: Uint8Array): Part {
  return JSON.parse(new TextDecoder().decode(bytes)) as Part
}

/** Combines the digests of all parts, in order. */
export function resultOf(digests: readonly string[]): string {
  return sha256(digests.join(' '))
}

/** Computes the expected result without a cluster. */
export function undisturbed(seed: number, parts: number, steps: number): string {
  const digests = Array.from({ length: parts }, (_, index) => {
    let part = create(seed, index)
    while (part.step < steps) part = step(part)
    return part.digest
  })
  return resultOf(digests)
}

/** Generates one step's input with SplitMix (Steele et al.), so that no data needs storing. */
function chunkOf(seed: number, part: number, step: number): Uint8Array {
  const words = new Uint32Array(CHUNK_WORDS)
  let state = (seed ^ Math.imul(part + 1, 0x9e3779b1) ^ Math.imul(step + 1, 0x85ebca6b)) >>> 0
  for (let index = 0; index < CHUNK_WORDS; index++) {
    state = (state + 0x9e3779b9) >>> 0
    let word = Math.imul(state ^ (state >>> 16), 0x21f0aaad)
    word = Math.imul(word ^ (word >>> 15), 0x735a2d97)
    words[index] = word ^ (word >>> 15)
  }
  return new Uint8Array(words.buffer)
}

function sha256(text: string, data?: Uint8Array): string {
  const hash = createHash('sha256').update(text)
  return (data === undefined ? hash : hash.update(data)).digest('hex')
}
