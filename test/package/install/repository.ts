/** A git repository to install from. npm clones it, installs its devDependencies and runs `prepare`. */
import { cpSync, existsSync, mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ROOT, run } from './support.js'

export const FLAGS = ['--prefer-offline', '--no-audit', '--no-fund']

/** Commits a copy of the working tree, including uncommitted changes, and returns its URL. */
export function makeRepository(scratch: string): string {
  const repository = join(scratch, 'skein')
  const listed = run('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], ROOT)
  for (const path of listed.split('\0')) {
    if (path === '' || !existsSync(join(ROOT, path))) continue
    mkdirSync(dirname(join(repository, path)), { recursive: true })
    cpSync(join(ROOT, path), join(repository, path), { preserveTimestamps: true })
  }
  const git = (...args: string[]) => run('git', args, repository)
  git('init', '--quiet')
  git('add', '--all')
  git('-c', 'user.name=test', '-c', 'user.email=test@localhost', 'commit', '--quiet', '--message=all')
  return `git+file://${repository}`
}
