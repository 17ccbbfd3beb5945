/** A service without a cluster does not load the cluster. */
import { execFile } from 'node:child_process'
import { statSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { nativeAvailable } from '../../src/transport/native/load.js'

const PROGRAM = fileURLToPath(new URL('./fixtures/loaded-files.mjs', import.meta.url))
/** If this fails, look for a static import from the transport's modules into the cluster or management. */
const LOADED_BYTES_MAX = 900_000
/** Each of these takes about a millisecond to load. The call uses neither TLS nor a structured value. */
const UNUSED = ['tls', 'v8', 'http', 'zlib', 'internal/crypto/webcrypto']

test.for(['import', 'require'])(
  'with %s, skein/transport loads under 900 kB to make a call, and shares its modules with skein',
  async (loader) => {
    const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, loader])
    const { response, files, builtIn, isShared } = JSON.parse(stdout) as {
      response: number
      files: string[]
      builtIn: string[]
      isShared: boolean
    }
    expect({ response, isShared }).toEqual({ response: 42, isShared: true })
    expect(files).toContainEqual(expect.stringContaining('shared-transport'))
    // Only a process without the addon loads the control plane in TypeScript.
    expect(files.some((file) => file.includes('shared-net'))).toBe(!nativeAvailable())
    if (nativeAvailable()) expect(UNUSED.filter((name) => builtIn.includes(name))).toEqual([])
    const bytes = files.reduce((sum, file) => sum + statSync(file).size, 0)
    expect(bytes, files.join('\n')).toBeLessThan(LOADED_BYTES_MAX)
  },
)
