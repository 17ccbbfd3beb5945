import { execFile } from 'node:child_process'
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { beforeEach, describe, expect, it } from 'vitest'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { folderForTest } from '../../support/folders.js'
import { HAS_PROC } from '../../support/platform.js'
import { BINARY } from './support.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const LOADER = ['base/errors', 'base/package-files', 'transport/native/addon', 'transport/native/load']

/** Tests the loader in the layout of an installed package. */
describe('the loader', () => {
  let root: string
  let prebuild: string

  beforeEach(async () => {
    root = folderForTest()
    writeFileSync(join(root, 'package.json'), '{ "name": "skein", "type": "module" }')
    for (const name of LOADER) put(`dist/${name}.js`, { copyOf: join(ROOT, `dist/${name}.js`) })
    const { prebuildPath } = (await import(join(ROOT, 'scripts/native/paths.mjs'))) as {
      prebuildPath(root: string): string
    }
    prebuild = prebuildPath('')
  })

  function put(path: string, content: string | { copyOf: string }): void {
    const file = join(root, path)
    mkdirSync(dirname(file), { recursive: true })
    if (typeof content === 'string') writeFileSync(file, content)
    else copyFileSync(content.copyOf, file)
  }

  /** Loads the addon in a new process. `before` is code that fakes another platform or runtime. */
  async function load(before = ''): Promise<{ ok?: true; code?: string; message?: string }> {
    const script = `
      const { loadAddon, nativeAvailable } = await import(${JSON.stringify(join(root, 'dist/transport/native/load.js'))})
      ${before}
      try {
        loadAddon()
        console.log(JSON.stringify({ ok: nativeAvailable() }))
      } catch (error) {
        if (nativeAvailable()) throw new Error('available after all')
        console.log(JSON.stringify({ code: error.code, message: error.message }))
      }`
    const args = ['--input-type=module', '--eval', script]
    const { stdout } = await promisify(execFile)(process.execPath, args)
    return JSON.parse(stdout)
  }

  it('says what it looked for and what to run when there is no binary', async () => {
    const { code, message } = await load()
    expect(code).toBe('ERR_SKEIN_ADDON_LOAD')
    for (const part of [
      prebuild,
      'build/Release/skein.node',
      root,
      'npm run build:native',
      process.version,
    ]) {
      expect(message).toContain(part)
    }
  })

  it('says why a binary that is there does not load', async () => {
    put('build/Release/skein.node', 'not a binary')
    const { code, message } = await load()
    expect(code).toBe('ERR_SKEIN_ADDON_LOAD')
    expect(message).toMatch(/skein\.node \(.*(invalid ELF header|file too short|exec format|mach-o)/is)
  })

  const passFor = (platform: string, arch: string, glibc?: string) => `
    Object.defineProperties(process, { platform: { value: '${platform}' }, arch: { value: '${arch}' } })
    const { default: files } = await import('node:fs')
    const { syncBuiltinESMExports } = await import('node:module')
    const { readFileSync } = files
    files.readFileSync = (path, encoding) => path !== '/proc/self/maps' ? readFileSync(path, encoding) : '${glibc ? `/lib/libc-${glibc}.so` : '/lib/ld-musl-x86_64.so.1'}'
    syncBuiltinESMExports()`

  it('requests no diagnostic report, which would wait for busy worker threads', async () => {
    expect((await load('process.report.getReport = () => process.exit(1)')).message).toContain(prebuild)
  })

  it('looks for each published binary at its published path', async () => {
    const { TARGETS } = (await import(join(ROOT, 'scripts/native/cross/targets.mjs'))) as {
      TARGETS: readonly { name: string; system: string; arch: string }[]
    }
    for (const { name, system, arch } of TARGETS) {
      const host = passFor(
        system === 'macos' ? 'darwin' : 'linux',
        arch,
        system === 'glibc' ? '2.28' : undefined,
      )
      expect((await load(host)).message).toContain(`tried prebuilds/${name}/skein.node (not found)`)
    }
  })

  it.each([
    ['Bun 1.3.0', "process.versions.bun = '1.3.0'"],
    ['Deno 2.5.0', "process.versions.deno = '2.5.0'"],
    ['Electron 38.0.0', "process.versions.electron = '38.0.0'"],
    ['Windows', passFor('win32', 'x64')],
  ])('opens no binary under %s, and advises no build', async (name, host) => {
    put('build/Release/skein.node', 'not a binary')
    const { code, message } = await load(`${host}\nprocess.dlopen = () => process.exit(1)`)
    expect(code).toBe('ERR_SKEIN_ADDON_LOAD')
    expect(message).toContain(name)
    expect(message).not.toContain('build:native')
  })

  it.skipIf(NATIVE_MISSING || !HAS_PROC)(
    'leaves the binary in memory when its worker ends (needs /proc)',
    async () => {
      const script = `
      const worker = new worker_threads.Worker(${JSON.stringify(`require(${JSON.stringify(BINARY)})`)}, { eval: true })
      worker.on('exit', () => console.log(fs.readFileSync('/proc/self/maps', 'utf8').includes('skein.node')))`
      const { stdout } = await promisify(execFile)(process.execPath, ['--eval', script])
      expect(stdout).toBe('true\n')
    },
  )

  it.skipIf(NATIVE_MISSING)('takes the prebuilt binary, else the one built here', async () => {
    put('build/Release/skein.node', { copyOf: BINARY })
    expect(await load()).toEqual({ ok: true })
    // If the prebuilt binary fails, the local build is used.
    put(prebuild, 'not a binary')
    expect(await load()).toEqual({ ok: true })
    rmSync(join(root, 'build'), { recursive: true })
    put(prebuild, { copyOf: BINARY })
    expect(await load()).toEqual({ ok: true })
  })
})
