/** What an installation from a git URL takes. npm clones it, installs what building takes, and runs `prepare`. */
import { cpSync, existsSync, mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ROOT, run } from './support.js'

export const FLAGS = ['--prefer-offline', '--no-audit', '--no-fund']

/** This work tree as a repository with one commit, so that what is not committed yet is tried too. */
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
