/** File discovery: formats, limits and change detection. */
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import { type Discovery, fileDiscovery } from '../../src/discovery/index.js'
import { DISCOVERY_LIMITS } from '../../src/discovery/limits.js'
import { folderForTest } from '../support/folders.js'

const forever = new AbortController().signal
let folder: string
let file: string

beforeEach(() => {
  folder = folderForTest()
  file = join(folder, 'nodes')
})

const lookup = (content: string) => {
  writeFileSync(file, content)
  return fileDiscovery(file).lookup(forever)
}

describe('the content', () => {
  test('is one address per line, with comments', async () => {
    const content = '# the first rack\n10.0.0.1:7626\r\n\n  b.local   # by name\n[::1]:7626\n10.0.0.1:7626'
    expect(await lookup(content)).toEqual([
      { host: '10.0.0.1', port: 7626 },
      { host: 'b.local' },
      { host: '::1', port: 7626 },
    ])
    // The leading bracket must not be mistaken for JSON.
    expect(await lookup('[::1]:7626')).toEqual([{ host: '::1', port: 7626 }])
  })

  test('is a JSON array', async () => {
    expect(await lookup('\n[ "10.0.0.1:7626", { "host": "b.local", "port": 80 } ]\n')).toEqual([
      { host: '10.0.0.1', port: 7626 },
      { host: 'b.local', port: 80 },
    ])
  })

  test.each(['', ' \n# nobody yet\n', '[]'])('may be empty: %j', async (content) => {
    expect(await lookup(content)).toEqual([])
  })

  test.each([
    ['a.local\n10.0.0.1:99999', 'line 2'],
    ['{"a": 1}', 'line 1'],
    ['["a", 7]', 'item 1'],
    ['["a"', 'not JSON'],
  ])('is refused as a whole when a part is wrong: %j', async (content, where) => {
    const refusal = {
      code: 'ERR_SKEIN_DISCOVERY',
      reason: 'malformed',
      message: expect.stringContaining(where),
    }
    await expect(lookup(content)).rejects.toMatchObject(refusal)
  })

  test('is bounded in bytes and in contact points', async () => {
    const { fileBytesMax, contactPointsMax } = DISCOVERY_LIMITS
    expect(await lookup('a'.padEnd(fileBytesMax))).toEqual([{ host: 'a' }])
    await expect(lookup('a'.padEnd(fileBytesMax + 1))).rejects.toMatchObject({ reason: 'tooMuch' })
    const hosts = Array.from({ length: contactPointsMax }, (_, i) => `h${i}\n`).join('')
    expect(await lookup(hosts)).toHaveLength(contactPointsMax)
    await expect(lookup(`${hosts}one-more`)).rejects.toMatchObject({ reason: 'tooMuch' })
  })
})

test('a missing file is an error, not an empty list', async () => {
  const missing = fileDiscovery(file).lookup(forever)
  await expect(missing).rejects.toMatchObject({ code: 'ERR_SKEIN_DISCOVERY', reason: 'unavailable' })
})

test('an aborted lookup rejects', async () => {
  writeFileSync(file, 'a')
  const lost = fileDiscovery(file).lookup(AbortSignal.abort())
  await expect(lost).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
})

describe('a change is noticed', () => {
  const watched = (): Discovery => fileDiscovery(file, { intervalMs: 20 })

  /** Repeats the change until it is reported, because the watcher takes its baseline asynchronously. */
  async function noticed(discovery: Discovery, change: (round: number) => void): Promise<void> {
    let reported = false
    const stop = discovery.watch?.(() => {
      reported = true
    })
    for (let round = 0; round < 200 && !reported; round += 1) {
      change(round)
      await new Promise((done) => setTimeout(done, 50))
    }
    stop?.()
    expect(reported).toBe(true)
  }

  test('when another file takes its place', async () => {
    writeFileSync(file, 'old')
    await noticed(watched(), (round) => {
      writeFileSync(`${file}.new`, `h${round}`)
      renameSync(`${file}.new`, file)
    })
  })

  test('when it appears', async () => {
    await noticed(watched(), () => writeFileSync(file, 'a'))
  })

  test('when a symbolic link in its path changes, as in a mounted ConfigMap', async () => {
    const turn = (version: string): void => {
      mkdirSync(join(folder, version))
      writeFileSync(join(folder, version, 'nodes'), version)
      symlinkSync(version, join(folder, 'next'))
      renameSync(join(folder, 'next'), join(folder, '..data'))
    }
    turn('first')
    symlinkSync(join('..data', 'nodes'), file)
    const discovery = watched()
    expect(await discovery.lookup(forever)).toEqual([{ host: 'first' }])
    await noticed(discovery, (round) => turn(`v${round}`))
    expect(await discovery.lookup(forever)).toEqual([{ host: expect.stringMatching(/^v/) }])
  })
})
