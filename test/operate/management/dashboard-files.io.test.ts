/** The dashboard's files, from a folder such as a build leaves. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { ManagementServer } from '../../../src/operate/management/server.js'
import { folderForFile } from '../../support/folders.js'
import { Servers } from './support.js'

const SCRIPT = 'console.log("here")'
const folder = folderForFile()
const servers = new Servers('http')
let server: ManagementServer

beforeAll(async () => {
  mkdirSync(join(folder, 'assets'))
  writeFileSync(join(folder, 'index.html'), '<!doctype html>')
  writeFileSync(join(folder, 'secret.txt'), 'not for anybody')
  writeFileSync(join(folder, 'assets/page.js'), SCRIPT)
  writeFileSync(join(folder, 'assets/page.js.gz'), gzipSync(SCRIPT))
  server = await servers.open(undefined, { extras: { dashboard: folder } })
})

afterAll(async () => {
  await servers.end()
})

test('the page is restricted to its origin, and cannot be framed', async () => {
  const response = await fetch(server.url)
  expect(await response.text()).toBe('<!doctype html>')
  expect(response.headers.get('content-security-policy')).toMatch(
    /^default-src 'self';.*frame-ancestors 'none'/,
  )
})

describe('a file', () => {
  const get = (headers: Record<string, string> = {}) => fetch(`${server.url}/assets/page.js`, { headers })

  test('is compressed if the client accepts gzip', async () => {
    const encodings = { 'gzip, br': 'gzip', 'gzip;q=0.5': 'gzip', identity: null, 'gzip;q=0, br': null }
    for (const [accepted, encoding] of Object.entries(encodings)) {
      const response = await get({ 'accept-encoding': accepted })
      expect(response.headers.get('content-encoding')).toBe(encoding)
      expect(response.headers.get('content-type')).toMatch(/^text\/javascript/)
      expect(await response.text()).toBe(SCRIPT)
    }
  })

  test('is not resent if its ETag matches', async () => {
    const tag = (await get()).headers.get('etag')!
    const again = await get({ 'if-none-match': tag })
    expect([again.status, await again.text()]).toEqual([304, ''])
    expect((await get({ 'if-none-match': '"other"' })).status).toBe(200)
  })

  test('outside the asset directory is not served', async () => {
    for (const path of ['/secret.txt', '/assets/secret.txt', '/assets/..%2fsecret.txt', '/assets/'])
      expect((await fetch(server.url + path)).status).toBe(404)
  })
})

test('the dashboard can be disabled, and a missing build is explained', async () => {
  const off = await servers.open(undefined, { options: { dashboard: false }, extras: { dashboard: folder } })
  expect((await fetch(off.url)).status).toBe(404)
  expect((await fetch(`${off.url}/assets/page.js`)).status).toBe(404)
  const unbuilt = await servers.open(undefined, { extras: { dashboard: join(folder, 'none') } })
  const response = await fetch(unbuilt.url)
  expect([response.status, await response.text()]).toEqual([501, expect.stringContaining('npm run build')])
})
