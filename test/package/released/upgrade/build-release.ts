/** Compiles a released commit from the git history, without the addon. The result is cached in `build/`. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../../../repo/source/tree.js'

const CACHE = join(ROOT, 'build/released')
const SOURCES = ['src', 'package.json', 'tsconfig.json', 'tsconfig.build.json']

/** False in a shallow clone, and outside a repository. */
export function hasCommit(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0
}

/** Returns the path of the release's entry point. It uses the dependencies of this checkout. */
export function buildRelease(commit: string): string {
  const folder = join(CACHE, commit)
  if (!existsSync(folder)) {
    mkdirSync(CACHE, { recursive: true })
    // An interrupted build must not look like a finished one.
    const draft = mkdtempSync(`${folder}-`)
    try {
      compile(commit, draft)
      renameSync(draft, folder)
    } catch (error) {
      // Another test file may have finished the same release meanwhile.
      if (!existsSync(folder)) throw error
    } finally {
      rmSync(draft, { recursive: true, force: true })
    }
  }
  return join(folder, 'dist/index.js')
}

function compile(commit: string, folder: string): void {
  const archive = join(folder, 'sources.tar')
  execFileSync('git', ['archive', '--output', archive, commit, ...SOURCES], { cwd: ROOT })
  execFileSync('tar', ['-xf', archive], { cwd: folder })
  const compiler = join(ROOT, 'node_modules/typescript-7/bin/tsc')
  const flags = ['--noCheck', '--declaration', 'false', '--incremental', 'false', '--tsBuildInfoFile', 'null']
  execFileSync(process.execPath, [compiler, '-p', 'tsconfig.build.json', ...flags], { cwd: folder })
  for (const name of ['sources.tar', ...SOURCES.filter((one) => one !== 'package.json')])
    rmSync(join(folder, name), { recursive: true })
}
