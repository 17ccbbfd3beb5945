// Where a server of this process may have its Unix socket; gone with the process.
import { rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export function unixPath() {
  const path = join(tmpdir(), `skein-bench-${process.pid}.sock`)
  process.once('exit', () => rmSync(path, { force: true }))
  return path
}
