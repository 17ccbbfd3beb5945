/** Static discovery: accepted address formats and limits. */
import { describe, expect, test } from 'vitest'
import { staticDiscovery } from '../../src/discovery/index.js'
import { DISCOVERY_LIMITS } from '../../src/discovery/limits.js'

const forever = new AbortController().signal

describe('staticDiscovery', () => {
  test('returns its addresses without duplicates', async () => {
    const given = ['a.local', 'a.local:80', '10.0.0.1:80', '[::1]:80', '::1', '[::1]', { host: 'a.local' }]
    expect(await staticDiscovery(given).lookup(forever)).toEqual([
      { host: 'a.local' },
      { host: 'a.local', port: 80 },
      { host: '10.0.0.1', port: 80 },
      { host: '::1', port: 80 },
      { host: '::1' },
    ])
  })

  test.each([
    ['a:0'],
    ['a:65536'],
    ['a:b'],
    ['[a]'],
    ['10.0.0'],
    [''],
    [{}],
    [{ host: 'a', port: null }],
    [{ host: 'a', prot: 1 }],
    [7626],
  ])('refuses %j', (wrong) => {
    expect(() => staticDiscovery([wrong as string])).toThrow(
      expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' }),
    )
  })

  test('accepts 1 to 12,288 addresses', () => {
    const hosts = Array.from({ length: DISCOVERY_LIMITS.contactPointsMax }, (_, i) => `h${i}`)
    expect(staticDiscovery(hosts).name).toBe('static h0, h1, h2 and 12285 more')
    expect(() => staticDiscovery([...hosts, 'one-more'])).toThrow('a list of 1 to 12288 items')
    expect(() => staticDiscovery([])).toThrow('a list of 1 to 12288 items')
  })

  test('an aborted lookup rejects', async () => {
    await expect(staticDiscovery(['a']).lookup(AbortSignal.abort())).rejects.toMatchObject({
      code: 'ERR_SKEIN_ABORTED',
    })
  })
})
