import { isIPv6 } from 'node:net'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { addressKey, formatAddress, parseAddress, sameAddress } from '../../../src/base/address.js'
import { address, isLoopback, isUnspecified } from '../../../src/base/options/checks.js'
import { keepReferee } from '../../../src/membership/downing/strategies/keep-referee.js'
import type { ObservedMember } from '../../../src/membership/model/downing-strategy.js'

const isSame = (a: string, b: string, port = 7000) =>
  sameAddress({ host: a, port: 7000 }, { host: b, port }) &&
  sameAddress({ host: b, port }, { host: a, port: 7000 })

/** The platform's canonical form, as an independent oracle. */
const canonical = (host: string) => new URL(`http://[${host}]`).hostname

const group = fc.oneof(fc.constant(0), fc.constant(0xffff), fc.nat(0xffff))
const hex = (value: number, digits: number, isUpper: boolean) => {
  const text = value.toString(16).padStart(digits, '0')
  return isUpper ? text.toUpperCase() : text
}
/** IPv6 literals in varied notation. The zero groups starting at `from` are compressed. */
const literals = fc
  .tuple(fc.array(group, { minLength: 8, maxLength: 8 }), fc.nat(7), fc.nat(4), fc.boolean(), fc.boolean())
  .map(([groups, from, digits, isUpper, isDotted]) => {
    const texts = groups.map((value) => hex(value, digits, isUpper))
    const [high = 0, low = 0] = groups.slice(6)
    if (isDotted) texts.splice(6, 2, [high >> 8, high & 255, low >> 8, low & 255].join('.'))
    let to = from
    while (groups[to] === 0 && to < (isDotted ? 6 : 8)) to += 1
    if (to === from) return texts.join(':')
    return `${texts.slice(0, from).join(':')}::${texts.slice(to).join(':')}`
  })

describe('sameAddress', () => {
  it.each([
    ['LocalHost', 'localhost'],
    ['Node-A.Example', 'node-a.example'],
    ['::1', '0:0:0:0:0:0:0:1'],
    ['::', '0:0:0:0:0:0:0:0'],
    ['FE80::1%eth0', 'fe80:0:0:0:0:0:0:1%eth0'],
    ['127.0.0.1', '::ffff:127.0.0.1'],
    ['127.0.0.1', '::FFFF:7f00:1'],
    ['127.0.0.1', '0:0:0:0:0:ffff:127.0.0.1'],
  ])('%s is %s', (a, b) => {
    expect(isSame(a, b)).toBe(true)
    expect(isSame(a, b, 7001)).toBe(false)
  })

  it.each([
    ['localhost', '127.0.0.1'],
    ['127.0.0.1', '127.0.0.2'],
    ['127.0.0.1', '::127.0.0.1'],
    ['::1', '::2'],
    ['fe80::1%eth0', 'fe80::1%eth1'],
    ['1::2::3', '1::2:3'],
    ['x:1', 'y:1'],
    [':', '::'],
    ['::ffff:300.0.0.1', '::ffff:44.0.0.1'],
  ])('%s is not %s', (a, b) => {
    expect(isSame(a, b)).toBe(false)
  })

  it('treats IPv6 literals as equal exactly if the platform does', () => {
    fc.assert(
      fc.property(literals, literals, (a, b) => {
        expect([isIPv6(a), isIPv6(b)]).toEqual([true, true])
        expect(isSame(a, canonical(a).slice(1, -1))).toBe(true)
        expect(isSame(a, b)).toBe(canonical(a) === canonical(b))
      }),
    )
  })

  it('accepts any string, since addresses arrive by gossip', () => {
    fc.assert(
      fc.property(fc.string({ unit: fc.constantFrom(...':.%0f1gX') }), (text) => {
        expect(isSame(text, text)).toBe(true)
        expect(isSame(text, 'elsewhere')).toBe(false)
      }),
    )
  })
})

it("the key of an IPv6 address matches the platform's canonical form", () => {
  fc.assert(
    fc.property(literals, (host) => {
      fc.pre(!canonical(host).startsWith('[::ffff:'))
      expect(addressKey({ host, port: 1 })).toBe(`${canonical(host)}:1`)
    }),
  )
})

it.each([
  ['fd00::1:7355', '[fd00::1]:7355'],
  [':::0', '[::]:0'],
  ['1:2:3:4:5:6:7:8:80', '[1:2:3:4:5:6:7:8]:80'],
  ['fe80::1%br-Zone:80', '[fe80::1%br-Zone]:80'],
  ['[fe80::1%br-Zone]:80', '[fe80::1%br-Zone]:80'],
  ['fd00::1:2', undefined],
  ['fd00::7355', undefined],
  ['a:b:7355', undefined],
  ['http://a:7355', undefined],
])('%s is read as %s', (text, meant) => {
  const parsed = parseAddress(text)
  expect(parsed && formatAddress(parsed)).toBe(meant)
})

it('the error for an IPv6 address without a port shows how to add one', () => {
  expect(() => address(1)('fd00::1:2', 'seeds[0]')).toThrow("'[fd00::1:2]:7355'")
})

it('loopback and unspecified hosts are recognised in every notation', () => {
  expect(['LocalHost', '0:0:0:0:0:0:0:1', '::ffff:127.0.0.1', '::2'].map(isLoopback)).toEqual([
    true,
    true,
    true,
    false,
  ])
  expect(['0::0', '::ffff:0.0.0.0', '::0.0.0.0', '::1'].map(isUnspecified)).toEqual([true, true, true, false])
})

it('a referee is recognised when its address uses another notation', () => {
  const referee = { uid: '1', address: { host: 'fd00::1', port: 1 } } as ObservedMember
  expect(keepReferee({ address: '[FD00:0::1]:1' }).isEnough?.([referee], new Set(['1']))).toBe(true)
})
