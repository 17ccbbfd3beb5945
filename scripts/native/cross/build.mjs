// Cross-compiles the addon with Zig, for all published platforms or the named ones.
//   npm run cross -- build [linux-arm64 ...]
// Zig links its C++ library statically. `tools.mjs` downloads it, and the variable ZIG overrides its path.
import { mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { dilationBeside, writeUnitySources } from '../paths.mjs'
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
  if (target.system !== 'macos') {
    const object = compile(target, join(ROOT, 'native/dilate/dilate.cc'), ['-fvisibility=default'])
    link(target, dilationBeside(crossBinary(target)), ['-shared', object, '-ldl'], 'cc')
  }
  writeFileSync(stampFile(target), digest)
}

function linkFlags(target) {
  // The loading process provides Node-API, libuv and OpenSSL.
  if (target.system === 'macos') {
    return ['-Wl,-undefined,dynamic_lookup', '-Wl,-dead_strip', '-Wl,-install_name,skein.node']
  }
  // Hide the C++ library's symbols, which would clash with those of Node.js.
  const exported = join(workFolder(target), 'exported.map')
  writeFileSync(
    exported,
    '{ global: napi_register_module_v1; node_api_module_get_api_version_v1; local: *; };\n',
  )
  return ['-Wl,-z,now', '-Wl,-z,relro', '-Wl,--gc-sections', `-Wl,--version-script=${exported}`]
}
