// Returns a path for this process's Unix socket, which is removed on exit.
import { rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export function unixPath() {
  const path = join(tmpdir(), `skein-bench-${process.pid}.sock`)
  process.once('exit', () => rmSync(path, { force: true }))
  return path
}
