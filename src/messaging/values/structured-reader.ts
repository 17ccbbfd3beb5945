/**
 * Reads version 15 of V8's serialization format on Bun and in sandboxes. It covers the output of
 * `writeStructured` and of Node's own serializer. Invalid bytes throw.
 */
import { ERROR_TAGS, FORMAT_VERSION, REGEXP_FLAGS, VIEW_TYPES } from './structured-writer.js'

const ERROR_NAMES = new Map([...ERROR_TAGS].map(([name, tag]) => [tag, name]))

/** Has the methods of `v8.Deserializer` that the codec uses. */
export class StructuredReader {
  readonly #bytes: Buffer
  #at = 0
  /** The targets of references, in the order in which they began. */
  readonly #objects: object[] = []

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  readHeader(): void {
    if (this.#byte() !== 0xff || this.#varint() !== FORMAT_VERSION) this.#fail()
  }

  readValue(): unknown {
    const tag = this.#tag()
    switch (tag) {
      case '_':
        return undefined
      case '0':
        return null
      case 'T':
      case 'F':
        return tag === 'T'
      case 'I': {
        const zigzag = this.#varint()
        return (zigzag >>> 1) ^ -(zigzag & 1)
      }
      case 'U':
        return this.#varint()
      case 'N':
        return this.#double()
      case 'Z':
        return this.#bigint()
      case '"':
        return this.#raw(this.#varint()).toString('latin1')
      case 'c':
        return this.#raw(this.#varint()).toString('utf16le')
      case '^':
        return this.#objects[this.#varint()] ?? this.#fail()
      case 'o':
        return this.#properties(this.#remember({}), '{')
      case 'A':
      case 'a':
        return this.#array(tag === 'A')
      case ';': {
        const map = this.#remember(new Map())
        this.#until(':', () => map.set(this.readValue(), this.readValue()))
        return map
      }
      case "'": {
        const set = this.#remember(new Set())
        this.#until(',', () => set.add(this.readValue()))
        return set
      }
      case 'r':
        return this.#error()
      default:
        return this.#remember(this.#leaf(tag))
    }
  }

  /** Reads an object that contains no other. */
  #leaf(tag: string): object {
    switch (tag) {
      case 'D':
        return new Date(this.#double())
      case 'y':
      case 'x':
        return Object(tag === 'y')
      case 'n':
        return Object(this.#double())
      case 'z':
        return Object(this.#bigint())
      case 's':
        return Object(this.#string())
      case 'R': {
        const [source, bits] = [this.#string(), this.#varint()]
        return new RegExp(source, [...REGEXP_FLAGS].filter((_, bit) => bits & (1 << bit)).join(''))
      }
      case 'B':
      case '~':
        return this.#arrayBuffer(tag === '~')
      case '\\': {
        const type = VIEW_TYPES[this.#varint()] ?? this.#fail()
        const buffer = this.#arrayBuffer(false)
        return type === 'Buffer' ? Buffer.from(buffer) : new (Reflect.get(globalThis, type))(buffer)
      }
      default:
        return this.#fail()
    }
  }

  #array(isDense: boolean): unknown[] {
    const array = this.#remember<unknown[]>([])
    const length = this.#varint()
    // The largest length selects sparse storage. Otherwise a few bytes could allocate megabytes of holes.
    if (!isDense) array.length = 2 ** 32 - 1
    else for (let index = 0; index < length; index += 1) if (!this.#skip('-')) array[index] = this.readValue()
    this.#properties(array, isDense ? '$' : '@')
    if (this.#varint() !== length) this.#fail()
    array.length = length
    return array
  }

  #properties(object: object, end: string): object {
    this.#until(end, () => {
      const key = this.readValue()
      if (typeof key !== 'string' && typeof key !== 'number') this.#fail()
      define(object, key, this.readValue(), true)
    })
    return object
  }

  /** The order of the parts depends on the writer's version of V8. */
  #error(): Error {
    const error = this.#remember(new Error())
    define(error, 'stack', undefined, false)
    for (let tag = this.#tag(); tag !== '.'; tag = this.#tag()) {
      if (tag === 'c') define(error, 'cause', this.readValue(), false)
      else if (tag === 'm' || tag === 's')
        define(error, tag === 'm' ? 'message' : 'stack', this.#string(), false)
      else
        Object.setPrototypeOf(error, Reflect.get(globalThis, ERROR_NAMES.get(tag) ?? this.#fail()).prototype)
    }
    return error
  }

  #arrayBuffer(isResizable: boolean): ArrayBuffer {
    const length = this.#varint()
    const options = isResizable ? { maxByteLength: this.#varint() } : undefined
    const content = this.#raw(length)
    const buffer: ArrayBuffer = Reflect.construct(ArrayBuffer, [length, options])
    new Uint8Array(buffer).set(content)
    return buffer
  }

  #bigint(): bigint {
    const sizeAndSign = this.#varint()
    const magnitude = BigInt(
      `0x0${Buffer.from(this.#raw(sizeAndSign >>> 1))
        .reverse()
        .toString('hex')}`,
    )
    return sizeAndSign & 1 ? -magnitude : magnitude
  }

  #string(): string {
    const value = this.readValue()
    return typeof value === 'string' ? value : this.#fail()
  }

  #double(): number {
    return this.#raw(8).readDoubleLE()
  }

  #remember<T extends object>(object: T): T {
    this.#objects.push(object)
    return object
  }

  /** Reads items up to the tag `end`, and skips the count that follows it. */
  #until(end: string, readItem: () => void): void {
    while (!this.#skip(end)) readItem()
    this.#varint()
  }

  #skip(tag: string): boolean {
    if (this.#tag() === tag) return true
    this.#at -= 1
    return false
  }

  /** V8 aligns wide strings with zeros. */
  #tag(): string {
    while (this.#bytes[this.#at] === 0) this.#at += 1
    return String.fromCharCode(this.#byte())
  }

  #varint(): number {
    let value = 0
    for (let scale = 1; scale < 2 ** 35; scale *= 128) {
      const byte = this.#byte()
      value += (byte & 127) * scale
      if (byte < 128) return value
    }
    return this.#fail()
  }

  #byte(): number {
    return this.#bytes[this.#at++] ?? this.#fail()
  }

  #raw(size: number): Buffer {
    if (size > this.#bytes.length - this.#at) this.#fail()
    this.#at += size
    return this.#bytes.subarray(this.#at - size, this.#at)
  }

  #fail(): never {
    throw new TypeError(`the structured value is invalid or incomplete at byte ${this.#at}`)
  }
}

/** Unlike an assignment, this treats `__proto__` as an ordinary key. */
export function define(object: object, key: PropertyKey, value: unknown, enumerable: boolean): void {
  Object.defineProperty(object, key, { value, enumerable, writable: true, configurable: true })
}
