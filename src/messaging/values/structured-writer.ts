/**
 * Writes a value in version 15 of V8's serialization format, which every supported Node.js reads. V8's own
 * writer cannot be used: its output changes between versions, and it drops what it does not understand.
 *
 * V8 has no place for the properties of an error. They follow the value, as one `ErrorProperties` for each
 * error that has any.
 */
import { types } from 'node:util'

/** The error, its enumerable properties, and the others. */
export type ErrorProperties = readonly [Error, object, object]

export const FORMAT_VERSION = 15

/** The position in this list identifies the type to Node's deserializer. */
export const VIEW_TYPES = [
  'Int8Array',
  'Uint8Array',
  'Uint8ClampedArray',
  'Int16Array',
  'Uint16Array',
  'Int32Array',
  'Uint32Array',
  'Float32Array',
  'Float64Array',
  'DataView',
  'Buffer',
  'BigInt64Array',
  'BigUint64Array',
]
export const ERROR_TAGS = new Map([
  ['Error', ''],
  ['EvalError', 'E'],
  ['RangeError', 'R'],
  ['ReferenceError', 'F'],
  ['SyntaxError', 'S'],
  ['TypeError', 'T'],
  ['URIError', 'U'],
])
/** In the order of their bits. */
export const REGEXP_FLAGS = 'gimyusldv'
const TWO_BYTE = /[\u0100-\uffff]/
/** Copying a shorter string in JavaScript is faster than calling into Node. */
const SHORT_STRING = 32

export function writeStructured(value: unknown): Uint8Array {
  return new StructuredWriter().finish(value)
}

export function isError(value: object): value is Error {
  // A `DOMException` is not a native error on Node.js 20.
  return types.isNativeError(value) || value instanceof Error
}

class StructuredWriter {
  #bytes = Buffer.allocUnsafe(256)
  #length = 0
  readonly #ids = new Map<object, number>()
  readonly #errorProperties: ErrorProperties[] = []
  /** Errors whose cause is being written. Node.js 20 cannot read a reference to them. */
  readonly #openErrors: object[] = []

  finish(value: unknown): Uint8Array {
    this.#bytes[this.#length++] = 0xff
    this.#varint(FORMAT_VERSION)
    this.#value(value)
    // The list grows if a property contains another error.
    for (const properties of this.#errorProperties) this.#value(properties)
    return this.#bytes.subarray(0, this.#length)
  }

  #value(value: unknown): void {
    switch (typeof value) {
      case 'string':
        return this.#string(value)
      case 'number':
        if ((value | 0) !== value || Object.is(value, -0)) return this.#double('N', value)
        return this.#tag('I', ((value << 1) ^ (value >> 31)) >>> 0)
      case 'boolean':
        return this.#tag(value ? 'T' : 'F')
      case 'undefined':
        return this.#tag('_')
      case 'bigint':
        return this.#bigint('Z', value)
      case 'object':
        return value === null ? this.#tag('0') : this.#object(value)
      default:
        throw unsupported(typeof value)
    }
  }

  #object(value: object): void {
    const id = this.#ids.get(value)
    if (id !== undefined) {
      if (this.#openErrors.includes(value)) throw unsupported('cause that contains its own error')
      return this.#tag('^', id)
    }
    this.#ids.set(value, this.#ids.size)
    if (Array.isArray(value)) return this.#array(value)
    if (Object.getPrototypeOf(value) !== Object.prototype && this.#builtIn(value)) return
    this.#tag('o')
    this.#tag('{', this.#properties(value, Object.keys(value)))
  }

  /** Returns false for an instance of a class, which is written as a plain object. */
  #builtIn(value: object): boolean {
    if (ArrayBuffer.isView(value)) this.#view(value)
    else if (types.isDate(value)) this.#double('D', value.getTime())
    else if (types.isMap(value)) this.#collection(';', ':', [...value].flat())
    else if (types.isSet(value)) this.#collection("'", ',', [...value])
    else if (isError(value)) this.#error(value)
    else if (types.isRegExp(value)) this.#regExp(value)
    else if (types.isArrayBuffer(value)) this.#arrayBuffer(value as ArrayBuffer)
    else if (types.isBoxedPrimitive(value)) this.#boxed(value.valueOf())
    else {
      // Such as a URL, a Blob or a Promise, whose content is not in its properties.
      const type = typeNameOf(value)
      if (type !== 'Object' && Object.keys(value).length === 0) throw unsupported(type)
      return false
    }
    return true
  }

  #array(array: readonly unknown[]): void {
    const { length } = array
    const keys = Object.keys(array)
    // Indexes come first, in ascending order.
    const isDense = length === 0 || keys[length - 1] === String(length - 1)
    this.#tag(isDense ? 'A' : 'a', length)
    if (isDense) for (let index = 0; index < length; index += 1) this.#value(array[index])
    this.#tag(isDense ? '$' : '@', this.#properties(array, isDense ? keys.slice(length) : keys))
    this.#varint(length)
  }

  #properties(object: object, keys: readonly string[]): number {
    for (const key of keys) {
      this.#string(key)
      this.#value((object as Record<string, unknown>)[key])
    }
    return keys.length
  }

  #collection(begin: string, end: string, items: readonly unknown[]): void {
    this.#tag(begin)
    for (const item of items) this.#value(item)
    this.#tag(end, items.length)
  }

  /** Node.js 22 and later read the parts only in this order. */
  #error(error: Error): void {
    const { name, message, stack } = error
    const tag = ERROR_TAGS.get(name)
    this.#tag('r')
    if (tag) this.#tag(tag)
    if (message !== '') this.#tagged('m', String(message))
    if (typeof stack === 'string') this.#tagged('s', stack)
    if (Object.hasOwn(error, 'cause')) {
      this.#openErrors.push(error)
      this.#tagged('c', error.cause)
      this.#openErrors.pop()
    }
    this.#tag('.')
    const enumerable = { ...error }
    const others: Record<string, unknown> = tag === undefined ? { name } : {}
    for (const key of ['code', 'errors'])
      if (key in error) others[key] = (error as unknown as Record<string, unknown>)[key]
    if (Object.keys(enumerable).length + Object.keys(others).length > 0)
      this.#errorProperties.push([error, enumerable, others])
  }

  #view(view: ArrayBufferView): void {
    const type = view.constructor === Buffer ? 'Buffer' : typeNameOf(view)
    if (!VIEW_TYPES.includes(type)) throw unsupported(type)
    this.#tag('\\', VIEW_TYPES.indexOf(type))
    this.#varint(view.byteLength)
    this.#raw(new Uint8Array(view.buffer, view.byteOffset, view.byteLength))
  }

  #arrayBuffer(buffer: ArrayBuffer): void {
    const { resizable, maxByteLength } = buffer as { resizable?: boolean; maxByteLength?: number }
    this.#tag(resizable ? '~' : 'B', buffer.byteLength)
    if (resizable) this.#varint(maxByteLength as number)
    this.#raw(new Uint8Array(buffer))
  }

  #regExp({ source, flags }: RegExp): void {
    this.#tagged('R', source)
    this.#varint([...flags].reduce((bits, flag) => bits | (1 << REGEXP_FLAGS.indexOf(flag)), 0))
  }

  #boxed(value: unknown): void {
    if (typeof value === 'boolean') this.#tag(value ? 'y' : 'x')
    else if (typeof value === 'number') this.#double('n', value)
    else if (typeof value === 'bigint') this.#bigint('z', value)
    else this.#tagged('s', value)
  }

  #bigint(tag: string, value: bigint): void {
    const hex = value === 0n ? '' : (value < 0n ? -value : value).toString(16)
    const digits = Buffer.from(hex.padStart(16 * Math.ceil(hex.length / 16), '0'), 'hex').reverse()
    this.#tag(tag, 2 * digits.length + (value < 0n ? 1 : 0))
    this.#raw(digits)
  }

  #string(text: string): void {
    const isWide = TWO_BYTE.test(text)
    const size = isWide ? 2 * text.length : text.length
    this.#tag(isWide ? 'c' : '"', size)
    this.#reserve(size)
    if (isWide || size > SHORT_STRING) this.#bytes.write(text, this.#length, isWide ? 'utf16le' : 'latin1')
    else
      for (let index = 0; index < size; index += 1) this.#bytes[this.#length + index] = text.charCodeAt(index)
    this.#length += size
  }

  #double(tag: string, value: number): void {
    this.#tag(tag)
    this.#reserve(8)
    this.#length = this.#bytes.writeDoubleLE(value, this.#length)
  }

  #tagged(tag: string, value: unknown): void {
    this.#tag(tag)
    this.#value(value)
  }

  #tag(tag: string, argument?: number): void {
    this.#reserve(1)
    this.#bytes[this.#length++] = tag.charCodeAt(0)
    if (argument !== undefined) this.#varint(argument)
  }

  #varint(value: number): void {
    this.#reserve(8)
    let rest = value
    for (; rest >= 128; rest = Math.floor(rest / 128)) this.#bytes[this.#length++] = 128 + (rest % 128)
    this.#bytes[this.#length++] = rest
  }

  #raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length)
    this.#bytes.set(bytes, this.#length)
    this.#length += bytes.length
  }

  #reserve(size: number): void {
    if (this.#length + size <= this.#bytes.length) return
    const grown = Buffer.allocUnsafe(2 * this.#bytes.length + size)
    this.#bytes.copy(grown, 0, 0, this.#length)
    this.#bytes = grown
  }
}

export function typeNameOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

function unsupported(type: string): TypeError {
  return new TypeError(`a structured message cannot carry this ${type}; convert it to plain data or bytes`)
}
