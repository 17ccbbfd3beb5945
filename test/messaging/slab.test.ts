import { describe, expect, it } from 'vitest'
import { Slab } from '../../src/messaging/memory/slab.js'
import { pattern } from './endpoint-world.js'

describe('a slab', () => {
  it('returns copies that later copies do not overwrite', () => {
    const slab = new Slab()
    const source = new Uint8Array(4096)
    const sizes = Array.from({ length: 500 }, (_, index) => (index * 37) % 1500)
    const copies = sizes.map((size, index) => {
      source.set(pattern(size, index), 100)
      const copy = slab.copy(source, 100, 100 + size)
      source.fill(0xdb)
      return copy
    })
    expect(copies.every((copy, index) => Buffer.compare(copy, pattern(sizes[index]!, index)) === 0)).toBe(
      true,
    )
  })

  it('shares a buffer only among small copies', () => {
    const slab = new Slab()
    const bytes = pattern(5000)
    const [one, other] = [slab.copy(bytes, 0, 10), slab.copy(bytes, 10, 1034)]
    expect(one.buffer).toBe(other.buffer)
    expect(slab.copy(bytes, 0, 1025).buffer.byteLength).toBe(1025)
  })

  it('fills a buffer to its last byte', () => {
    const slab = new Slab(64, 32)
    const [one, other, third] = [1, 2, 3].map(() => slab.copyOf(pattern(32)))
    expect(other!.buffer).toBe(one!.buffer)
    expect(third!.buffer).not.toBe(one!.buffer)
  })

  it('aligns each copy for any typed array', () => {
    const slab = new Slab()
    for (let size = 0; size < 20; size += 1)
      expect(slab.copy(pattern(100), 0, size).byteOffset % Float64Array.BYTES_PER_ELEMENT).toBe(0)
  })

  it('copies from a view with a byte offset', () => {
    const whole = pattern(100)
    expect(new Slab().copy(whole.subarray(50), 1, 4)).toEqual(whole.slice(51, 54))
  })
})
