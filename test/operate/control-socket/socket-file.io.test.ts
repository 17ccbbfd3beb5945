import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { SocketClient } from '../../../src/cli/operate/socket-client.js'
import type { Controlled } from '../../../src/operate/control-socket/commands.js'
import { type ControlSocket, openControl } from '../../../src/operate/control-socket/server.js'
import { controlFolders, faultOf, socketPaths } from '../../../src/operate/control-socket/socket-file.js'
import { folderForFile } from '../../support/folders.js'
import { useFolder } from './support.js'

const OTHER_UID = 12_345

let home: string
let restore: () => void
const open: ControlSocket[] = []

beforeEach(() => {
  home = folderForFile()
  restore = useFolder(home)
})

afterEach(() => {
  for (const control of open.splice(0)) control.close()
  restore()
})

async function control(path?: string, nodeId = 'n1'): Promise<ControlSocket> {
  const name = { cluster: 'orders', nodeId }
  const controlled: Controlled = { name, cluster: () => undefined, leave: () => {} }
  const opened = await openControl(controlled, path)
  open.push(opened)
  return opened
}

/** A socket whose process was killed. */
async function abandoned(path: string): Promise<void> {
  const script = `require('node:net').createServer().listen(${JSON.stringify(path)}, () => process.stdout.write('.'))`
  const child = spawn(process.execPath, ['-e', script], { stdio: ['ignore', 'pipe', 'inherit'] })
  await once(child.stdout, 'data')
  child.kill('SIGKILL')
  await once(child, 'close')
}

describe('the folder of control sockets', () => {
  it('is made for its owner only, and the socket is named after the node', async () => {
    const { path } = await control(undefined, 'rack 7/n1')
    const [folder] = controlFolders()
    expect(path.startsWith(`${folder}/rack_7_n1-`)).toBe(true)
    expect(statSync(folder!).mode & 0o777).toBe(0o700)
    expect(statSync(path).mode & 0o777).toBe(0o600)
    expect(socketPaths()).toEqual([path])
    expect(readdirSync(folder!)).toHaveLength(1)
  })

  it('may have a long path, as on macOS: a long nodeId is shortened, and its stale socket is swept', async () => {
    process.env['TMPDIR'] = join(home, 'x').padEnd(60, 'x')
    const nodeId = 'n'.repeat(40)
    const first = await control(undefined, nodeId)
    first.close()
    await abandoned(first.path)
    const { path } = await control(undefined, nodeId)
    expect(socketPaths()).toEqual([path])
  })

  it('is in XDG_RUNTIME_DIR where that is ours, and is looked for in both places', async () => {
    const inTemporary = await control()
    const runtime = join(home, 'runtime')
    mkdirSync(runtime)
    process.env['XDG_RUNTIME_DIR'] = runtime
    const inRuntime = await control()
    expect(inRuntime.path.startsWith(join(runtime, 'skein/'))).toBe(true)
    expect(socketPaths()).toEqual([inRuntime.path, inTemporary.path])
  })

  it.each([
    ['open to others', (folder: string) => chmodSync(folder, 0o755), /chmod 700/],
    [
      'a link',
      (folder: string) => {
        rmSync(folder, { recursive: true })
        mkdirSync(join(home, 'elsewhere'), { mode: 0o700 })
        symlinkSync(join(home, 'elsewhere'), folder)
      },
      /is not a folder/,
    ],
  ])('is not used when it is %s', async (_, spoil, fault) => {
    const [folder] = controlFolders()
    mkdirSync(folder!, { mode: 0o700 })
    spoil(folder!)
    expect(faultOf(folder!)).toMatch(fault)
    await expect(control()).rejects.toMatchObject({
      code: 'ERR_SKEIN_CONTROL',
      message: expect.stringMatching(fault),
    })
    expect(socketPaths()).toEqual([])
  })

  it.skipIf(process.getuid?.() !== 0)(
    'is not used when it belongs to another user (needs root)',
    async () => {
      const [folder] = controlFolders()
      mkdirSync(folder!, { mode: 0o700 })
      chownSync(folder!, OTHER_UID, OTHER_UID)
      await expect(control()).rejects.toThrow(/belongs to another user \(uid 12345\)/)
      expect(socketPaths()).toEqual([])
      // The same of the folder that `sudo -E` leaves in the environment.
      const runtime = join(home, 'runtime')
      mkdirSync(runtime)
      chownSync(runtime, OTHER_UID, OTHER_UID)
      process.env['XDG_RUNTIME_DIR'] = runtime
      expect(controlFolders()).toEqual([folder])
    },
  )
})

describe('a socket', () => {
  it('of a killed process is removed when its node comes back, and those of others are left', async () => {
    const [folder] = controlFolders()
    mkdirSync(folder!, { mode: 0o700 })
    await abandoned(join(folder!, 'n1-00000000.sock'))
    await abandoned(join(folder!, 'n2-00000000.sock'))
    const former = await control()
    const { path } = await control()
    expect(socketPaths()).toEqual([former.path, path, join(folder!, 'n2-00000000.sock')].sort())
  })

  it('replaces a stale socket at an explicit path, but not a live one', async () => {
    const path = join(home, 'c')
    await abandoned(path)
    const first = await control(path)
    expect(await new SocketClient(path).identify()).toMatchObject({ who: { nodeId: 'n1' } })
    await expect(control(path)).rejects.toThrow(/another process is listening at .* choose another path/)
    first.close()
    await control(path)
    // Closing again must not take the successor's socket away.
    first.close()
    expect(existsSync(path)).toBe(true)
  })

  it('replaces no other file', async () => {
    const path = join(home, 'notes.txt')
    writeFileSync(path, 'mine')
    await expect(control(path)).rejects.toThrow(/is not a socket; choose another path/)
    expect(readFileSync(path, 'utf8')).toBe('mine')
  })

  it('reports an unusable path, and leaves no files', async () => {
    await expect(control(join(home, 'none/c'))).rejects.toMatchObject({ code: 'ERR_SKEIN_CONTROL' })
    await expect(control(join(home, 'x'.repeat(100)))).rejects.toThrow(/at most 10\d bytes/)
    expect(readdirSync(home)).toEqual([])
  })
})
