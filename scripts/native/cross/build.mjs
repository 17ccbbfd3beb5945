// Builds the addon for every platform that is published, or for those named: `npm run cross -- build [linux-arm64 …]`.
// Zig is clang with the headers and C libraries of all of them, and links its C++ library in. It compiles that library once for each
// platform, and keeps it in its cache. `tools.mjs` fetches it; ZIG names another one.
import { mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeUnitySources } from '../paths.mjs'
import {
  chosenTargets,
  crossBinary,
  currentTargets,
  ROOT,
  sourcesDigest,
  stampFile,
  workFolder,
} from './targets.mjs'
import { compile, link } from './zig.mjs'

try {
  const current = currentTargets()
  for (const target of chosenTargets(process.argv.slice(2))) {
    if (!current.includes(target)) build(target)
    console.log(`cross: ${target.name}, ${(statSync(crossBinary(target)).size / 1024).toFixed(0)} KiB`)
  }
} catch (error) {
  console.error(`cross: ${error.message}`)
  process.exitCode = 1
}

function build(target) {
  const digest = sourcesDigest()
  mkdirSync(workFolder(target), { recursive: true })
  rmSync(stampFile(target), { force: true })
  const objects = writeUnitySources(ROOT).map((source) => compile(target, source))
  link(target, crossBinary(target), ['-shared', ...objects, ...linkFlags(target)])
  writeFileSync(stampFile(target), digest)
}

function linkFlags(target) {
  // Node-API, libuv and OpenSSL are those of the program that loads the addon.
  if (target.system === 'macos') {
    return ['-Wl,-undefined,dynamic_lookup', '-Wl,-dead_strip', '-Wl,-install_name,skein.node']
  }
  // Nothing of the C++ library is exported: Node has another one.
  const exported = join(workFolder(target), 'exported.map')
  writeFileSync(
    exported,
    '{ global: napi_register_module_v1; node_api_module_get_api_version_v1; local: *; };\n',
  )
  return ['-Wl,-z,now', '-Wl,-z,relro', '-Wl,--gc-sections', `-Wl,--version-script=${exported}`]
}
